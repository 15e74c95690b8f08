import { badOption } from "../env/index.ts";
import type { LeaseNote } from "./state/index.ts";

/** A lock that this process holds. It is renewed while the process lives. */
export interface Lease extends AsyncDisposable {
  /**
   * Greater than the token of every earlier holder of an exclusive lock, even across a restore, so an external resource can reject lower ones. Leases
   * that are granted together, as with `permits` above 1, share a token. Needs a 64-bit column.
   */
  readonly token: number;
  /** Aborts when the lease is lost, but not while the event loop is blocked. */
  readonly signal: AbortSignal;
  /** Looks at the clock, so it is right at any time. */
  readonly isHeld: boolean;
  /** No other process can have the lock before this time is over, even if this one renews it no more. 0: it is lost. */
  readonly expiresInMs: number;
  release(): Promise<void>;
}

/** What the group compares, if a write needs the lease. */
const NOTES = new WeakMap<Lease, LeaseNote>();

export function registerLease(lease: Lease, note: LeaseNote): void {
  NOTES.set(lease, note);
}

/** @throws `bad-option` for a value that no lock gave */
export function noteOfLease(lease: Lease): LeaseNote {
  const note = typeof lease === "object" && lease !== null ? NOTES.get(lease) : undefined;
  if (note === undefined) throw badOption("lease", "must be the lease of a lock: write `locks.run(key, (lease) => …)`");
  return note;
}
