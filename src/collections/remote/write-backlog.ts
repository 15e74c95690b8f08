import { endsWithin, MosaikError, mosaikError } from "../../env/index.ts";
import { isAcquire, OPERATION_TYPES } from "../state/index.ts";
import { type Caller, overloaded, type WriteStep } from "./calls.ts";
import type { RemoteHost } from "./host.ts";

/** A write that is sent later than this before its `notAfterMs` might cross a slow link only to be skipped. */
const DELIVERY_MS = 10_000;
/** A write that is sent later than this before its deadline would end with an unknown outcome. */
const ATTEMPT = { msMax: 1_000, share: 0.3 } as const;

/** Holds back the writes of sessions while the member's own writes would wait, so that renewals can pass them. */
export class WriteBacklog {
  readonly #host: RemoteHost;
  /** The writes that are waiting or in flight, by session and first call. */
  readonly #open = new Map<string, Promise<void>>();

  constructor(host: RemoteHost) {
    this.#host = host;
  }

  /**
   * Runs the copies of a request one after another. A client resends while it waits, and each copy would otherwise
   * cross the link too.
   *
   * @throws `outcome-unknown` if an earlier copy outlasts this one
   */
  async afterEarlierCopies(caller: Caller, id: string, send: () => Promise<void>): Promise<void> {
    const host = this.#host;
    for (let earlier = this.#open.get(id); earlier !== undefined; earlier = this.#open.get(id)) {
      const leftMs = Math.max(1, caller.endMs - host.nowMs);
      if (await endsWithin(host.env, leftMs, earlier.catch(ignore), caller.interruption())) continue;
      const text = "an earlier copy of this request has no answer yet: send the request again";
      throw mosaikError("outcome-unknown", text, { outcome: "unknown" });
    }
    const sent = send().finally(() => this.#open.delete(id));
    this.#open.set(id, sent);
    return sent;
  }

  /**
   * @param steps - it also waits for the member's earlier writes to their keys
   * @throws `overloaded`, without calling `send`
   */
  async whenRoom<T>(caller: Caller, bytes: number, steps: readonly WriteStep[], send: () => Promise<T>): Promise<T> {
    const { member, nowMs, timeMs } = this.#host;
    if (!member.lacksRoom) return send();
    const leftMs = caller.endMs - nowMs;
    const waitMs = Math.min(
      leftMs - Math.min(ATTEMPT.msMax, leftMs * ATTEMPT.share),
      caller.notAfterMs - timeMs - DELIVERY_MS,
    );
    const limit = { lastUs: (nowMs + waitMs) * 1_000, signal: caller.interruption() };
    const operations = steps.filter(waitsForRoom).flatMap(({ request }) => request.operations);
    let isSent = false;
    try {
      return await member.waitForRoom({ bytes, operations }, limit, () => {
        isSent = true;
        return send();
      });
    } catch (error) {
      if (isSent || MosaikError.is(error, "closed")) throw error;
      throw overloaded("the write was not sent, because earlier writes fill this gateway's link to the leader");
    }
  }
}

/** False for the calls of locks, and for a job's outcome without writes, whose only condition is its lease. */
export function waitsForRoom({ request: { operations, preconditions = [] } }: WriteStep): boolean {
  return !OPERATION_TYPES.isUrgent({
    operations: operations.filter((operation) => !isAcquire(operation)),
    preconditions: preconditions.filter(({ type }) => type !== "lease"),
  });
}

function ignore(): void {}
