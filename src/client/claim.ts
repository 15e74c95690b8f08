import type { ClockReading, Lease } from "../collections/index.ts";
import { MosaikError, onceAborted } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { turnBefore } from "./key-order.ts";
import { leaseLeftMs } from "./lease-time.ts";
import { closedError, encode, leaseLost } from "./protocol.ts";
import type { Answered } from "./sender.ts";
import { msSince, nowMs, wait, within } from "./waits.ts";

/** No client makes this many claims, so a write that names it has no effect. */
const NO_CLAIM = 2 ** 40;
/** Renewals per lease period, chosen so that one may fail. */
const RENEWALS_PER_LEASE = 3;
/** A renewal that was rejected is tried again after this time. */
const AGAIN_AFTER_MS = 1_000;
/** A new lease is renewed immediately if the wait for it has used this share. */
const FRESH_PART = 0.1;

/** The fencing token, 0 while the claim is queued, or `false` if the group does not have it. */
type Grant = number | false;

type ClaimOptions = Readonly<{ mayWait: boolean; timeoutMs: number; signal: AbortSignal | undefined }>;

/**
 * A claim to a lock, from request to release. Each renews itself, because in workerd a shared timer would end with the
 * incoming request that started it. Their renewals still share requests.
 */
export class RemoteClaim {
  readonly #connection: ClientConnection;
  readonly #name: string;
  readonly #key: unknown;
  readonly #leaseMs: number;
  readonly #number: number;
  readonly #lost = new AbortController();
  /** Cancels the claim's calls. */
  readonly #ended = new AbortController();
  #isOver = false;
  #session: string | undefined;
  #token = 0;
  /** When the last confirmed request was first sent. */
  #confirmed: ClockReading | undefined;
  #released: Promise<void> | undefined;
  #releasingUntilMs = 0;
  #notify!: () => void;

  constructor(connection: ClientConnection, name: string, key: unknown, leaseMs: number) {
    this.#connection = connection;
    this.#name = name;
    this.#key = key;
    this.#leaseMs = leaseMs;
    this.#number = ++connection.lastClaim;
    void new Promise<void>((resolve) => {
      this.#notify = resolve;
    }).then(() => this.#checkLease());
  }

  /**
   * Asks for the lock. Resolves with `undefined` if others hold it and the claim may not wait.
   *
   * @throws `lease-lost` if the claim has expired meanwhile
   */
  async acquire({ mayWait, timeoutMs, signal }: ClaimOptions): Promise<Lease | undefined> {
    const { session, closers } = this.#connection;
    const text = this.#encode("acquire", { leaseMs: this.#leaseMs, wait: mayWait });
    const stopListening = onceAborted(signal, (reason) => this.#end(reason));
    closers.add(this.#close);
    try {
      const answer = await this.#connection.call<Grant>("write", text, { timeoutMs, signal: this.#ended.signal });
      if (answer.result === false && !mayWait) {
        this.#forget();
        return undefined;
      }
      this.#session = answer.session;
      session.claims.add(this.#review);
      this.#record(answer);
      if (this.#checkLease() && !this.#token) await this.#awaitGrant();
      this.#lost.signal.throwIfAborted();
      void this.#keepRenewed();
      return this.#openLease();
    } catch (error) {
      if (this.#session) this.#checkLease();
      if (this.#session || (error as MosaikError)?.outcome === "unknown") void this.#end(error);
      else this.#forget();
      throw this.#lost.signal.reason ?? error;
    } finally {
      stopListening();
    }
  }

  /**
   * Only the first of this client's claims to a lock waits at the gateway, or each release would make all of them ask
   * again.
   */
  async #awaitGrant(): Promise<void> {
    const { env, lockWaits } = this.#connection;
    const lock = encode(this.#name, this.#key);
    const waitMs = Math.floor(this.#leaseMs / 6);
    const ahead = Promise.allSettled([lockWaits.get(lock)]);
    const waiting = (async () => {
      while (this.#checkLease() && !this.#token) {
        const isFirst = (await within(env, waitMs, this.#ended.signal, ahead)) !== undefined;
        await this.#renew(isFirst ? waitMs : 0);
      }
    })();
    lockWaits.set(lock, waiting);
    await waiting.finally(() => {
      if (lockWaits.get(lock) === waiting) lockWaits.delete(lock);
    });
  }

  /** Runs until the claim ends. No wait outlasts the lease, so its loss is signalled in time. Never rejects. */
  async #keepRenewed(): Promise<void> {
    const { env, gateways } = this.#connection;
    const { signal } = this.#ended;
    // During a deploy, one gateway may lack the collection or the token.
    const onRejected = (): undefined => {
      if (!signal.aborted) gateways.moveOn(gateways.turn);
    };
    const ageMs = (): number => msSince(env, this.#confirmed as ClockReading);
    const dueInMs = (): number => this.#leaseMs / RENEWALS_PER_LEASE - ageMs();
    if (ageMs() <= this.#leaseMs * FRESH_PART) await wait(env, dueInMs(), signal);
    while (this.#checkLease()) {
      const delayMs = await within(env, this.#safeMs, signal, this.#renew().then(dueInMs, onRejected));
      await wait(env, Math.min(delayMs ?? AGAIN_AFTER_MS, this.#safeMs), signal);
    }
  }

  #openLease(): Lease {
    const leftMs = (): number => this.#checkLease();
    let mayHaveWaitingWrites = false;
    const release = async (): Promise<void> => {
      // A write that the lease fences may still be waiting behind an `update`.
      if (mayHaveWaitingWrites) {
        const collections = Array.from(this.#connection.keyTurns.keys(), (name) => [name] as const);
        const before = turnBefore(this.#connection, collections);
        if (before) await before.ended;
      }
      this.#checkLease();
      await this.#end();
    };
    const lease = {
      token: this.#token,
      signal: this.#lost.signal,
      get isHeld() {
        return leftMs() > 0;
      },
      get expiresInMs() {
        return leftMs();
      },
      release,
      [Symbol.asyncDispose]: release,
    };
    this.#connection.leases.set(lease, (use) => {
      mayHaveWaitingWrites ||= use?.isUpdate || this.#connection.keyTurns.size > 0;
      return { collection: this.#name, key: this.#key, claim: leftMs() ? this.#number : NO_CLAIM };
    });
    return lease;
  }

  #encode(method: string, options?: object): string {
    return encode(this.#name, method, this.#key, { claim: this.#number, ...options });
  }

  async #renew(waitMs = 0): Promise<void> {
    const options = {
      waitMs,
      leaseMs: this.#leaseMs,
      timeoutMs: Infinity,
      signal: this.#ended.signal,
      isInternal: true,
    };
    this.#record(await this.#connection.call("renew", this.#encode("renew", { waitMs }), options));
  }

  #record({ result, sent }: Answered<Grant>): void {
    if (result === false) {
      void this.#end(leaseLost(this.#token));
      return;
    }
    // A lost lease stays lost, even if a renewal gets through again.
    if (this.#token) this.#checkLease();
    this.#token = result;
    this.#confirmed = sent;
  }

  get #safeMs(): number {
    const { env, session } = this.#connection;
    return this.#isOver || this.#session !== session.id ? 0 : leaseLeftMs(env, this.#leaseMs, this.#confirmed);
  }

  /** Returns the milliseconds that are left of the lease, and ends the claim if there are none. */
  #checkLease(): number {
    const leftMs = this.#safeMs;
    if (!leftMs && !this.#released) void this.#end(leaseLost(this.#token));
    return leftMs;
  }

  /**
   * Every write or renewal renews all claims of the session, so one that is over must be released, however often that
   * fails. In workerd this runs for any incoming request, which may not use the claim's signals and timer, so a promise
   * notifies the claim's own request.
   */
  readonly #review = (): void => {
    if (this.#safeMs) return;
    this.#isOver = true;
    this.#notify();
    void this.#release();
  };

  readonly #close = (): unknown => (this.#isOver ? this.#release() : this.#end(closedError()));

  /** @param reason - undefined if the application has released the lease */
  #end(reason?: unknown): Promise<void> | undefined {
    if (!this.#released) {
      this.#isOver = true;
      this.#released = this.#release();
      this.#ended.abort(reason ?? null);
      if (reason !== undefined) this.#lost.abort(reason);
    }
    return this.#released;
  }

  /** Sends a release, unless one is in flight or the session has ended. Never rejects. */
  async #release(): Promise<void> {
    const { env, session, timeoutMs } = this.#connection;
    this.#session ??= session.id;
    if (!session.id || this.#session !== session.id) return this.#forget();
    if (nowMs(env) < this.#releasingUntilMs) return;
    this.#releasingUntilMs = nowMs(env) + timeoutMs;
    session.claims.add(this.#review);
    try {
      await this.#connection.call("write", this.#encode("release"), { isInternal: true });
      this.#forget();
    } catch (error) {
      if (MosaikError.is(error, "bad-option", "schema-rejected")) this.#forget();
    }
    this.#releasingUntilMs = 0;
  }

  #forget(): void {
    this.#connection.session.claims.delete(this.#review);
    this.#connection.closers.delete(this.#close);
  }
}
