import { badOption, shareAcrossCopies } from "../env/index.ts";
import type { LeasePrecondition } from "./state/index.ts";

/**
 * A lock that this process holds. It is renewed automatically while the process is running.
 *
 * While the process is disconnected, the group may be restored from a backup, or lose its state because all its
 * in-memory voters restart. The process finds out when it connects to the new group, or after `leaseMs` at the latest.
 * An observer that is still connected to one of the old voters can take 10 seconds to find out.
 */
export interface Lease extends AsyncDisposable {
  /**
   * The fencing token: greater than that of every earlier holder of an exclusive lock, even across a restore, so an
   * external resource can reject lower ones. Leases that are granted together, as with `permits` above 1, share a
   * token. Store it in a 64-bit column.
   */
  readonly token: number;
  /** Aborts when the lease is lost, but not while the event loop is blocked. */
  readonly signal: AbortSignal;
  /** Whether the lease is still held. It checks the clock, so it is accurate even after the event loop was blocked. */
  readonly isHeld: boolean;
  /**
   * How long the lock is guaranteed to stay with this process, even without another renewal. 0 if the lease is lost.
   */
  readonly expiresInMs: number;
  /**
   * Ends the lease immediately, and resolves once the group has freed the lock. It never rejects, because a failed
   * release is retried in the background.
   */
  release(): Promise<void>;
}

/**
 * What every lease carries for the writes that require it. Private fields cost much less than a `WeakMap`, and the
 * application cannot forge them either.
 */
class Proof {
  readonly #precondition: LeasePrecondition;
  /**
   * The member that acquired the lease. Claims are numbered per member, so a lease could match an unrelated claim
   * elsewhere.
   */
  #owner: object | undefined;

  /** @param precondition - the condition that the group checks */
  constructor(precondition: LeasePrecondition) {
    this.#precondition = precondition;
  }

  static setOwner(lease: Proof, owner: object): void {
    lease.#owner = owner;
  }

  /** @throws `bad-option` if the value did not come from a lock */
  static of(lease: unknown): { readonly precondition: LeasePrecondition; readonly owner: object | undefined } {
    if (typeof lease === "object" && lease !== null && #precondition in lease)
      return { precondition: lease.#precondition, owner: lease.#owner };
    throw badOption("lease", "must be the lease of a lock: write `locks.run(key, (lease) => …)`");
  }
}

/** All copies of the package use one class, because a class can read only its own private fields. */
export const LeaseProof: typeof Proof = shareAcrossCopies("LeaseProof", Proof);
export type LeaseProof = Proof;
