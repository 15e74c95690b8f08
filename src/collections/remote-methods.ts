import type { Access } from "./member/access-types.ts";
import type { LockRequest } from "./member/lock-claim.ts";
import type { QueueParts } from "./queue/options.ts";

/** What the clients of a gateway may call on one kind of collection. These names and arguments are a wire format. */
export interface RemoteMethods<C> {
  /** The number of arguments of each read. A property has none. */
  readonly reads: { readonly [Name in keyof C]?: number };
  /** The number of arguments that each write takes before its options. */
  readonly writes?: { readonly [Name in keyof C]?: number };
  readonly pages?: Readonly<Record<string, PageMethod<C>>>;
  /** What its events describe, which decides how a client continues after a gap. */
  readonly watch?: WatchType;
  /** Set for locks. Validates the arguments of `acquire`. */
  readonly lockRequestOf?: (key: unknown, leaseMs?: number) => LockRequest;
  /** Set for a job queue. */
  readonly queue?: QueueParts;
}

export type WatchType = "entries" | "list" | "value";

/** A read that returns part of an iteration. */
export interface PageMethod<C> {
  /** The number of arguments before its options. Default: 0. */
  readonly arity?: number;
  /** The method's options besides `offset` and `limit`. With `prefix`, each row has a `key`. */
  readonly options?: readonly string[];
  /** The rows as they are when the iteration starts, because it may take several event-loop ticks. */
  rows(source: { readonly view: C; readonly access: Access }, ...input: never[]): Iterable<unknown>;
  /** Decodes a row that is on the page. Default: the row itself. */
  itemOf?(row: never): unknown;
}
