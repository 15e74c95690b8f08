/** What a relay needs from the database or state machine whose messages it delivers. */
import { type Env, type Handle, LIMITS, type Logger, mosaikError } from "../../env/index.ts";
import type { Group, JoinedMember } from "../../groups/index.ts";

export interface OutboxMessage {
  /** Messages are ordered by `id`, and then by `part`. */
  readonly id: number;
  readonly part?: number;
  /** Unique, and unchanged by a restore. */
  readonly key: string;
  /** The incarnation that the message was carried over from. Null if it is from the current one. */
  readonly origin: string | null;
  /** The position of the backup that it was restored from, if known. */
  readonly savedAt: number | null;
  /** Typed JSON, or the queue's own encoding. */
  readonly value: string | Uint8Array;
  /** The job's options as typed JSON. */
  readonly options: string;
}

/** The messages for one queue. */
export interface OutboxSource {
  readonly kind: "database" | "group";
  readonly env: Env;
  readonly logger: Logger;
  readonly member: Pick<JoinedMember["member"], "incarnation" | "isLeader" | "conditions" | "problems">;
  readonly group: Pick<Group, "name" | "position">;
  readonly when: Pick<Group["when"], "online">;
  readonly closed: Handle["closed"];
  /** The key of the oldest message. This read is weak, and the others are strong. */
  firstKey(signal: AbortSignal): Promise<unknown>;
  /** Reads the oldest messages. The last one may exceed `bytes`. */
  read(
    count: number,
    bytes: number,
    signal: AbortSignal,
  ): Promise<{ messages: readonly OutboxMessage[]; position: number; delivered: number }>;
  /** The highest `received` that `remove` has stored. */
  delivered(signal: AbortSignal): Promise<number>;
  /**
   * Deletes the result of a `read`.
   *
   * @param received - the number of messages that the queue's group has received in total
   */
  remove(messages: readonly OutboxMessage[], received: number, signal: AbortSignal): Promise<unknown>;
  /** Names a message in a problem. */
  describe(id: number): string;
}

/** @throws `too-large` */
export function checkMessageSize(value: unknown, encoded: Uint8Array, options: string): void {
  const [bytes, bytesMax] = [encoded.length + Buffer.byteLength(options), LIMITS.outboxMessageBytesMax];
  if (bytes <= bytesMax) return;
  const text = `an outbox message must be at most ${bytesMax} bytes, got ${bytes}: store the data, and pass its id`;
  throw mosaikError("too-large", text, {
    outcome: "not-applied",
    details: { bytesMax },
    hidden: { rejected: [value] },
  });
}
