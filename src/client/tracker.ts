import { TRACKED_READS } from "../collections/index.ts";
import { MosaikError, wrongCall } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { type RemoteDraft, withWrites } from "./draft.ts";
import { readInOrder, type WriteTarget } from "./key-order.ts";
import { encode } from "./protocol.ts";
import type { RemoteOn } from "./types.ts";
import type { ClientEnv } from "./waits.ts";
import { overlapsFor } from "./written-keys.ts";

/** One run of a transaction's callback. */
export interface CallbackRun {
  readonly connection: ClientConnection;
  readonly draft: RemoteDraft;
  /** What the commit will check. */
  readonly checks: unknown[];
  readonly callback: (on: RemoteOn) => unknown;
  /** The same object for all runs of one transaction. */
  readonly transaction: object;
}

/**
 * Makes a client's plain `get`, `has` and `entry` part of the transaction whose callback calls them, as on a member.
 * Otherwise a callback that reads without `on` could overwrite a concurrent update.
 */
export interface ReadTracker {
  /** Calls the callback, and has appended to `checks` when it has ended. */
  run(run: CallbackRun): unknown;
  /** @returns undefined unless this is a read that a running callback tracks */
  read(name: string, method: string, input: readonly unknown[]): Promise<unknown> | undefined;
  onWrite?(targets: readonly WriteTarget[]): void;
}

export type TrackingEnv = ClientEnv & { readonly tracker?: ReadTracker };
export type ReadCheck = readonly [collection: string, key: unknown, position: number];

/**
 * Reads one key, and returns the check that proves it unchanged.
 *
 * @param draft - the transaction that makes the read, if that is known. The read sees its writes
 * @throws `bad-option` for a read of many keys, which no check covers
 */
export async function readWithCheck(
  connection: ClientConnection,
  call: readonly [name: string, method: string, ...input: unknown[]],
  draft?: RemoteDraft,
): Promise<{ readonly value: unknown; readonly check?: ReadCheck }> {
  const [name, method, key] = call;
  if (!TRACKED_READS.includes(method))
    throw wrongCall(method, `a transaction can check only single keys: call \`${method}\` outside it, or use a lock`);
  // The state of a job, which `get` reads, also depends on the writes to the jobs before it.
  const writes = draft?.writesTo(name, key, method === "has" ? overlapsFor(method) : undefined) ?? [];
  try {
    const preview = withWrites(encode("", "transaction", { read: call }), writes);
    const { result } = await readInOrder<{ value: unknown; position: number }>(connection, name, preview);
    return { value: result.value, check: [name, key ?? null, result.position] };
  } catch (error) {
    if (!MosaikError.is(error, "bad-option")) throw error;
    // The read itself reports a mistake better, and the commit reports an invalid write.
    return { value: (await readInOrder(connection, name, encode(...call))).result };
  }
}

/** Calls `end` once `call` has returned or thrown, or its promise has settled. A synchronous result stays synchronous. */
export function callThen(call: () => unknown, end: () => void): unknown {
  let pending: Promise<unknown> | undefined;
  try {
    const result = call();
    if ((result as Promise<unknown>)?.then) pending = Promise.resolve(result).finally(end);
    return pending ?? result;
  } finally {
    if (!pending) end();
  }
}
