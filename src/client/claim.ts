import { type Lease, LeaseHeartbeat } from "../collections/index.ts";
import { MosaikError, onceAborted } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { turnBefore } from "./key-order.ts";
import type { Answered } from "./lane.ts";
import { closedError, encode, leaseLost } from "./protocol.ts";
import { nowMs, within } from "./waits.ts";

/** No client makes this many claims, so a write that names it has no effect. */
const NO_CLAIM = 2 ** 40;

/** The fencing token, 0 while the claim is queued, or `false` if the group does not have it. */
type Grant = number | false;

/**
 * A claim to a lock, from request to release. Each has its own heartbeat, because in workerd a shared timer would end with the incoming request
 * that started it. Their renewals still share requests.
 */
export class RemoteClaim {
  readonly #connection: ClientConnection;
  readonly #name: string;
  readonly #key: unknown;
  readonly #leaseMs: number;
  readonly #number: number;
  readonly #heartbeat: LeaseHeartbeat;
  readonly #lost = new AbortController();
  /** Cancels its calls. */
  readonly #ended = new AbortController();
  #isOver = false;
  #session: string | undefined;
  #token = 0;
  #released: Promise<void> | undefined;
  #releasingUntilMs = 0;
  #notify!: () => void;

  constructor(connection: ClientConnection, name: string, key: unknown, leaseMs: number) {
    this.#connection = connection;
    this.#name = name;
    this.#key = key;
    this.#leaseMs = leaseMs;
    this.#number = ++connection.lastClaim;
    this.#heartbeat = new LeaseHeartbeat({
      env: connection.env,
      renew: () =>
        this.#renew().then(
          () => true,
          () => false,
        ),
      onSilent: () => this.#leftMs(),
    });
    void new Promise<void>((resolve) => {
      this.#notify = resolve;
    }).then(() => this.#leftMs());
  }

  /** @returns undefined if others hold the lock. @throws `lease-lost` if the claim has expired meanwhile */
  async acquire(mayWait: boolean, timeoutMs: number, signal: AbortSignal | undefined): Promise<Lease | undefined> {
    const { session, closers } = this.#connection;
    const leaseMs = this.#leaseMs;
    const text = this.#encode("acquire", { leaseMs, wait: mayWait });
    const stopListening = onceAborted(signal, (reason) => this.#end(reason));
    closers.add(this.#close);
    try {
      const answer = await this.#connection.call<Grant>("write", text, { timeoutMs, signal: this.#ended.signal });
      if (answer.result === false && !mayWait) return void this.#forget();
      this.#session = answer.session;
      session.claims.add(this.#review);
      this.#record(answer);
      if (this.#leftMs() && !this.#token) await this.#awaitGrant();
      this.#lost.signal.throwIfAborted();
      this.#heartbeat.held.add(leaseMs);
      this.#heartbeat.renewed.add(leaseMs);
      // The wait may have used much of the lease.
      void this.#heartbeat.refresh();
      return this.#openLease();
    } catch (error) {
      if (this.#session) this.#leftMs();
      if (this.#session || (error as MosaikError)?.outcome === "unknown") void this.#end(error);
      else this.#forget();
      throw this.#lost.signal.reason ?? error;
    } finally {
      stopListening();
    }
  }

  /** Only the first of this client's claims to a lock waits at the gateway, or each release would make all of them ask again. */
  async #awaitGrant(): Promise<void> {
    const { env, lockWaits } = this.#connection;
    const [lock, waitMs] = [encode(this.#name, this.#key), Math.floor(this.#leaseMs / 6)];
    const ahead = Promise.allSettled([lockWaits.get(lock)]);
    const waiting = (async () => {
      while (this.#leftMs() && !this.#token)
        await this.#renew((await within(env, waitMs, this.#ended.signal, ahead)) ? waitMs : 0);
    })();
    lockWaits.set(lock, waiting);
    await waiting.finally(() => lockWaits.get(lock) === waiting && lockWaits.delete(lock));
  }

  #openLease(): Lease {
    const leftMs = (): number => this.#leftMs();
    let mayBeHeld = false;
    const release = async (): Promise<void> => {
      // A write that the lease fences may still be waiting behind an `update`.
      const before =
        mayBeHeld &&
        turnBefore(
          this.#connection,
          Array.from(this.#connection.keyTurns.keys(), (name) => [name]),
        );
      if (before) await before.ended;
      leftMs();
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
    this.#connection.leases.set(lease, (isUpdate) => {
      mayBeHeld ||= isUpdate || this.#connection.keyTurns.size > 0;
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
    if (result === false) return void this.#end(leaseLost(this.#token));
    this.#token = result;
    this.#heartbeat.record(sent);
  }

  get #safeMs(): number {
    return this.#isOver || this.#session !== this.#connection.session.id ? 0 : this.#heartbeat.leftMs(this.#leaseMs);
  }

  /** Also ends a claim whose time is up. */
  #leftMs(): number {
    const leftMs = this.#safeMs;
    if (!leftMs && !this.#released) void this.#end(leaseLost(this.#token));
    return leftMs;
  }

  /**
   * Every write or renewal renews all claims of the session, so one that is over must be released, however often that fails. In workerd this runs for any
   * incoming request, which may not use the claim's signals and timer, so a promise notifies the claim's own request.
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
      this.#heartbeat.stop();
      this.#ended.abort(reason ?? null);
      if (reason !== undefined) this.#lost.abort(reason);
    }
    return this.#released;
  }

  /** Never rejects. */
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
