import { CapturedContext, type MosaikError, mosaikError, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Key } from "../keys.ts";
import { type Lease, LeaseProof } from "../lease.ts";
import { type Acquire, acquireLock, type LeasePrecondition, type Release, releaseLock } from "../state/index.ts";
import type { ClockReading, ExtendableLease } from "./lease-heartbeat.ts";
import type { LeaseName } from "./renewal-checks.ts";

/** The lock that the application requests. */
export interface LockRequest {
  readonly collection: string;
  readonly key: Key;
  readonly leaseMs: number;
  readonly permits: number;
}

/** This process's claim to a lock, from request to release. */
export class Claim implements ExtendableLease {
  readonly request: LockRequest;
  /** Names the claim in the group, together with the client. */
  readonly number: number;
  /**
   * - `wanted`: the application waits for it
   * - `held`: the application has the lease
   * - `over`: it was released or lost, or is no longer wanted
   */
  state: "wanted" | "held" | "over" = "wanted";
  /** 0 while the group has not granted it. */
  token = 0;
  /** What the application sees: `token` plus the base of the history. */
  fencingToken = 0;
  /** The group has answered the request. A state without the claim has dropped it since. */
  isKnown = false;
  /**
   * The number of the process's last claim when the application got this lease. Only later claims can be nested in it.
   */
  heldAfter = Number.POSITIVE_INFINITY;
  /** The number of the process's last write when the application got this lease. Its release follows the later ones. */
  writtenBefore: number | undefined;
  extendedFrom: ClockReading | undefined;
  /** Set while it waits for a lock that this process holds. */
  deadlockWatch: Timer | undefined;
  /** Created on first use, because few applications read the signal, and it costs as much as a command. */
  #lost: AbortController | undefined;
  /** That of the code that first read `signal`, for its listeners. */
  #context: CapturedContext | undefined;
  #onDecided: (() => void) | undefined;

  constructor(request: LockRequest, number: number) {
    this.request = request;
    this.number = number;
  }

  get name(): LeaseName {
    const { collection, key } = this.request;
    return { collection, key, token: this.token, number: this.number };
  }
  get leaseMs(): number {
    return this.request.leaseMs;
  }

  /** Aborts when the lease is lost. */
  get signal(): AbortSignal {
    this.#context ??= new CapturedContext();
    return this.#abortController.signal;
  }

  get #abortController(): AbortController {
    this.#lost ??= new AbortController();
    return this.#lost;
  }

  /** Calls `callback` when the group has granted the claim, or it is over. Only one call waits for a claim. */
  whenDecided(callback: () => void): void {
    if (this.token > 0 || this.state === "over") callback();
    else this.#onDecided = callback;
  }

  grant(token: number, base: number): void {
    if (this.state === "wanted") this.fencingToken = base + token;
    this.token = token;
    this.isKnown = true;
    this.deadlockWatch?.cancel();
    this.#onDecided?.();
  }

  /** @param lost - undefined if the application released it */
  end(lost?: MosaikError): void {
    const isLost = this.state === "held" && lost !== undefined;
    this.state = "over";
    this.deadlockWatch?.cancel();
    this.#onDecided?.();
    if (!isLost) return;
    const abort = (): void => this.#abortController.abort(lost);
    if (this.#context === undefined) abort();
    else this.#context.run(abort);
  }

  /** @param mayWait - the claim gets a place in line if others hold the lock */
  acquisition(peer: PeerId, mayWait: boolean): Acquire {
    return acquireLock(this.request, this.number, peer, mayWait);
  }

  /** The condition that a command applies only while the claim holds the lock. */
  get precondition(): LeasePrecondition {
    const { collection, key } = this.request;
    return { type: "lease", collection, key, position: this.fencingToken, number: this.number };
  }

  get release(): Release {
    const { collection, key } = this.request;
    return releaseLock(collection, key, this.number);
  }

  /**
   * The error for a lost lease.
   *
   * @param cause - what the application's work threw
   */
  lossOf(cause?: unknown): MosaikError {
    const { collection, leaseMs } = this.request;
    const text = `a lease in \`${collection}\` was lost: the group has restarted, or this process could not confirm a renewal in time (\`leaseMs\` is ${leaseMs})`;
    return mosaikError("lease-lost", text, { details: { token: this.fencingToken }, cause });
  }
}

/** The application's view of a granted claim. */
export class HeldLease extends LeaseProof implements Lease {
  readonly #claim: Claim;
  readonly #leftMs: () => number;
  readonly #release: () => Promise<void>;
  #released: Promise<void> | undefined;
  /** Whether it was still held when the application released it. */
  #wasHeld: boolean | undefined;

  constructor(claim: Claim, leftMs: () => number, release: () => Promise<void>) {
    super(claim.precondition);
    this.#claim = claim;
    this.#leftMs = leftMs;
    this.#release = release;
    // Like `bindMethods`, which is too slow for an object per lock.
    Object.defineProperty(this, "release", { value: this.release.bind(this), configurable: true, writable: true });
  }

  get token(): number {
    return this.#claim.fencingToken;
  }
  get signal(): AbortSignal {
    return this.#claim.signal;
  }
  get isHeld(): boolean {
    return this.expiresInMs > 0;
  }
  get expiresInMs(): number {
    return this.#claim.state === "held" ? this.#leftMs() : 0;
  }

  release(): Promise<void> {
    this.#wasHeld ??= this.isHeld;
    this.#released ??= this.#release();
    return this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Throws if the lease was lost before the application released it.
   *
   * @param cause - what the application's work threw
   */
  checkKept(cause?: unknown): void {
    if (this.#wasHeld ?? this.isHeld) return;
    const { aborted, reason } = this.signal;
    throw aborted && (cause === undefined || cause === reason) ? reason : this.#claim.lossOf(cause);
  }
}
