import {
  allowUnhandled,
  badOption,
  checkFields,
  checkInteger,
  DEADLOCK,
  type Deadline,
  fieldsOf,
  kindOf,
  LIMITS,
  limitWait,
  type Options,
} from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Schema } from "../../wire/index.ts";
import { type CollectionDefinition, defineCollection } from "../definition.ts";
import { type Key, parseKey } from "../keys.ts";
import type { Lease } from "../lease.ts";
import type { Access } from "../member/access-types.ts";
import type { HeldLease, LockRequest } from "../member/lock-claim.ts";
import { checkMethodOptions, type Method, NO_OPTIONS, ownedBy } from "../member/write-helpers.ts";
import { allWritesOf, remoteCallsOf } from "../methods.ts";
import { type KeyOptions, leaseMsOf } from "../options.ts";
import { Warnings } from "../queue/warnings.ts";
import { writeMethods } from "../read-only.ts";
import { KIND, type LockCollection } from "../state/index.ts";
import { checkReadOptions } from "./read-options.ts";
import { firstOf, showContents } from "./show.ts";

/**
 * Distributed locks, one per key. A lock is created when it is acquired, and leaves no state behind after its release.
 *
 * Locks are granted in request order. They are not reentrant: acquiring a lock that you already hold deadlocks, which
 * is logged after a minute.
 */
export interface Locks<Key> {
  /**
   * Returns the peers that hold it, in the order in which they acquired it, or an empty array. The result can be stale,
   * so never use it to decide whether you hold a lock.
   */
  holders(key: Key): readonly PeerId[];
  /**
   * Acquires the lock, and resolves with a lease, which you must release. Locks are not reentrant: acquiring one that
   * you already hold deadlocks. Waits forever without `timeoutMs`, even while the group has no leader.
   *
   * @example
   * await using lease = await locks.acquire("restock", { timeoutMs: 5_000 }); // released at the end of the block
   * await stock.set("tea", 100, { lease });
   *
   * @param options.leaseMs - how long other callers have to wait if this process dies. The lease is renewed
   * automatically, so it does not limit how long your work may take. Default: 15,000. Minimum: 5,000
   * @throws `timeout`, or the reason of `signal`. The request is then withdrawn, so it does not block other callers
   */
  acquire(key: Key, options?: Deadline & Options<{ leaseMs: number }>): Promise<Lease>;
  /**
   * Acquires the lock if it is available, and resolves with a lease. Resolves with `undefined` if the lock is held or
   * other callers are waiting for it. It does not wait for the lock, so `timeoutMs` limits only the request to the
   * group.
   *
   * @throws the errors of `Group.execute`
   */
  tryAcquire(key: Key, options?: Deadline & Options<{ leaseMs: number }>): Promise<Lease | undefined>;
  /**
   * Acquires the lock, runs `work`, and releases the lock even if `work` throws. Locks are not reentrant: a nested
   * `run` for the same key deadlocks. By default, it waits for the lock forever. Losing the lock does not stop `work`,
   * so pass on `lease.signal`, and write with `{ lease }`.
   *
   * @example
   * await locks.run("restock", (lease) => stock.set("tea", 100, { lease }));
   *
   * @throws `lease-lost` if the lock was lost before `work` finished
   */
  run<Result>(
    key: Key,
    work: (lease: Lease) => Result | Promise<Result>,
    options?: Deadline & Options<{ leaseMs: number }>,
  ): Promise<Result>;
}

/**
 * Defines a set of distributed locks, one for each key.
 *
 * @example
 * const locks = shop.collection(defineLocks("tasks"));
 * await locks.run("invoices", ({ signal }) => sendInvoices({ signal }));
 *
 * @param options.permits - how many callers may hold one lock concurrently, as in a semaphore. Default: 1. If callers
 *   disagree, the smallest `permits` among the holders and the new caller applies
 * @throws `bad-option`
 */
export function defineLocks<KeyType extends Key = string>(
  name: string,
  options: KeyOptions<KeyType> & Options<{ permits: number }> = {},
): CollectionDefinition<Locks<KeyType>> {
  checkFields(options, "options", ["keys", "permits"]);
  const { keys, permits = 1 } = options;
  checkInteger("permits", permits, 1, LIMITS.lockPermitsMax);
  const lockRequestOf = (key: unknown, givenMs?: number): LockRequest => {
    const leaseMs = leaseMsOf(givenMs ?? LEASE_MS);
    return { collection: name, key: parseKey(name, keys, key as KeyType), leaseMs, permits };
  };
  return defineCollection(name, {
    kind: KIND.locks,
    options,
    writes: WRITES,
    remote: { ...remoteCallsOf("locks"), lockRequestOf },
    view: (access) => new LocksView<KeyType>(access, name, lockRequestOf, keys),
  });
}

const WRITES = writeMethods<Locks<Key>>(allWritesOf("locks"));

const CALL = fieldsOf<Parameters<Locks<Key>["acquire"]>[1]>()(["signal", "timeoutMs", "leaseMs"]);
const METHOD = {
  acquire: { name: "acquire", takes: CALL },
  tryAcquire: { name: "tryAcquire", takes: CALL },
  run: { name: "run", takes: CALL },
} satisfies Record<string, Method>;

type RequestOf = (key: unknown, leaseMs?: number) => LockRequest;

class LocksView<K extends Key> implements Locks<K> {
  readonly #access: Access;
  readonly #name: string;
  readonly #requestOf: RequestOf;
  readonly #keys: Schema<K> | undefined;
  #warnings: Warnings | undefined;

  constructor(access: Access, name: string, requestOf: RequestOf, keys: Schema<K> | undefined) {
    this.#access = access;
    this.#name = name;
    this.#requestOf = requestOf;
    this.#keys = keys;
    showContents(this, access, () => {
      const locks = access.read(name, KIND.locks);
      return { locks: name, size: locks?.size ?? 0, first: firstOf(locks?.content() ?? []).map(({ key }) => key) };
    });
  }

  holders(key: K, options?: unknown): readonly PeerId[] {
    checkReadOptions("holders", options);
    const checked = parseKey(this.#name, this.#keys, key);
    const locks = this.#access.read(this.#name, KIND.locks, checked) as LockCollection | undefined;
    return Array.from(locks?.holders(checked) ?? [], ({ peer }) => peer);
  }

  acquire(key: K, options: Deadline & Options<{ leaseMs: number }> = NO_OPTIONS): Promise<Lease> {
    this.#access.assertAlone("acquire");
    const work = async (): Promise<Lease> => {
      try {
        return this.#onAnswer(await this.#waitFor(key, options, METHOD.acquire));
      } catch (error) {
        throw this.#onError(error, options);
      }
    };
    return allowUnhandled(work(), options?.signal);
  }

  tryAcquire(key: K, options: Deadline & Options<{ leaseMs: number }> = NO_OPTIONS): Promise<Lease | undefined> {
    this.#access.assertAlone("tryAcquire");
    const work = async (): Promise<Lease | undefined> => {
      const beginUs = this.#access.env.clock.monotonicUs();
      try {
        const request = this.#makeRequest(key, options, METHOD.tryAcquire);
        return this.#onAnswer(await this.#access.leases.tryAcquire(request, options), beginUs);
      } catch (error) {
        throw this.#onError(error, options, beginUs);
      }
    };
    return allowUnhandled(work(), options?.signal);
  }

  run<R>(
    key: K,
    work: (lease: Lease) => R | Promise<R>,
    options: Deadline & Options<{ leaseMs: number }> = NO_OPTIONS,
  ): Promise<R> {
    this.#access.assertAlone("run");
    const run = async (): Promise<R> => {
      if (typeof work !== "function") throw badOption("work", `must be a function, got ${kindOf(work)}`);
      let lease: HeldLease;
      try {
        lease = this.#onAnswer(await this.#waitFor(key, options, METHOD.run));
      } catch (error) {
        throw this.#onError(error, options);
      }
      try {
        // Many locks may be granted in one tick, and their callbacks must not block the renewals together.
        const { queues } = this.#access;
        for (let turn = queues.paceLockRun(); turn !== undefined; turn = queues.paceLockRun()) await turn;
        return await whileKept(lease, work);
      } finally {
        await lease.release();
      }
    };
    return allowUnhandled(run(), options?.signal);
  }

  /** @param beginUs - left out for a call that is meant to wait */
  #onAnswer<L extends HeldLease | undefined>(lease: L, beginUs?: number): L {
    this.#access.outcomes?.onSuccess(beginUs);
    return ownedBy(this.#access, lease);
  }

  #onError(error: unknown, options: Deadline | undefined, beginUs?: number): unknown {
    this.#access.outcomes?.onError(beginUs, error, options?.signal);
    return error;
  }

  #waitFor(key: K, options: Deadline & Options<{ leaseMs: number }>, method: Method): Promise<HeldLease> {
    const request = this.#makeRequest(key, options, method);
    return limitWait(this.#access.env, { method: method.name, outcome: "not-applied" }, options, (signal) =>
      this.#access.leases.acquire(request, { signal, onDeadlock: this.#warnOfDeadlock }),
    );
  }

  readonly #warnOfDeadlock = ({ key }: LockRequest): void => {
    this.#warnings ??= new Warnings(this.#access.env.clock, this.#access.logger);
    this.#warnings.warn({ collection: this.#name, key }, DEADLOCK.lock(this.#name));
  };

  /** @throws `bad-option` */
  #makeRequest(key: K, options: Options<{ leaseMs: number }>, method: Method): LockRequest {
    checkMethodOptions(method, options);
    return this.#requestOf(key, options.leaseMs);
  }
}

const LEASE_MS = 15_000;

/** @throws `lease-lost`, with what `work` threw as its cause */
async function whileKept<R>(lease: HeldLease, work: (lease: Lease) => R | Promise<R>): Promise<R> {
  let result: R;
  lease.checkKept();
  try {
    result = await work(lease);
  } catch (error) {
    lease.checkKept(error);
    throw error;
  }
  lease.checkKept();
  return result;
}
