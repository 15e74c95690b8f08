import { allowUnhandled, badOption, kindOf, LIMITS, type Options, type Wait } from "../env/index.ts";
import type { Deadline } from "../groups/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Schema } from "../wire/index.ts";
import { type CollectionDefinition, defineCollection, unknownIn } from "./definition.ts";
import { type Key, parseKey } from "./keys.ts";
import type { Lease } from "./lease.ts";
import type { Access } from "./member/access.ts";
import type { HeldLease, LockRequest } from "./member/claim.ts";
import { type KeyOptions, leaseMsOf } from "./options.ts";
import { writeMethods } from "./read-only.ts";
import { KIND, type LockCollection } from "./state/index.ts";
import { checkOptions, type Method, ownedBy } from "./writes.ts";

/**
 * A lock for each key. It is made when somebody takes it, and leaves nothing behind.
 *
 * Whoever asks first gets it first. Locks are not reentrant: who waits for a key that it holds waits for itself.
 */
export interface Locks<K> {
  /** Who holds the lock, the first one first. */
  holders(key: K): readonly PeerId[];
  /**
   * Waits for the lock, also while the group has no leader.
   *
   * `leaseMs`: how long others wait if this process dies. It is renewed while the process lives, so it says nothing of
   * how long the work may take. Default: 15,000, at least 5,000.
   *
   * @throws the reason of `signal`. The lock is free for others then
   */
  acquire(key: K, options?: Wait & Options<{ leaseMs: number }>): Promise<Lease>;
  /** Takes the lock if it is free. `undefined`: others hold it, or wait for it. @throws the errors of `Group.execute` */
  tryAcquire(key: K, options?: Deadline & Options<{ leaseMs: number }>): Promise<Lease | undefined>;
  /**
   * Waits for the lock, runs `work`, and releases the lock.
   *
   * @throws `lease-lost`: the lock was lost before `work` had ended
   */
  run<R>(key: K, work: (lease: Lease) => R | Promise<R>, options?: Wait & Options<{ leaseMs: number }>): Promise<R>;
}

/**
 * Describes locks, for `collection()` of a group. `permits`: how many may hold one lock at a time. Default: 1. If callers
 * disagree, the smallest `permits` among the holders and the newcomer counts.
 *
 * @throws `bad-option`
 */
export function defineLocks<K extends Key = string>(
  name: string,
  options: KeyOptions<K> & Options<{ permits: number }> = {},
): CollectionDefinition<Locks<K>> {
  const { keys, permits = 1 } = options;
  if (!Number.isSafeInteger(permits) || permits < 1 || permits > LIMITS.lockPermitsMax) {
    throw badOption("permits", `must be a number from 1 to ${LIMITS.lockPermitsMax}, and is ${kindOf(permits)}`);
  }
  return defineCollection(name, {
    kind: KIND.locks,
    writes: WRITES,
    ignored: unknownIn(options, ["keys", "permits"]),
    view: (access) => new LocksView<K>(access, name, permits, keys),
  });
}

const WRITES = writeMethods<Locks<Key>>({ acquire: true, tryAcquire: true, run: true });

const WAIT = ["signal", "leaseMs"];
const CALL = ["signal", "timeoutMs", "leaseMs"];
const METHOD = {
  acquire: { name: "acquire", takes: WAIT, spelling: WAIT },
  tryAcquire: { name: "tryAcquire", takes: CALL, spelling: CALL },
  run: { name: "run", takes: WAIT, spelling: WAIT },
} satisfies Record<string, Method>;

class LocksView<K extends Key> implements Locks<K> {
  readonly #access: Access;
  readonly #name: string;
  readonly #permits: number;
  readonly #keys: Schema<K> | undefined;

  constructor(access: Access, name: string, permits: number, keys: Schema<K> | undefined) {
    this.#access = access;
    this.#name = name;
    this.#permits = permits;
    this.#keys = keys;
  }

  holders(key: K): readonly PeerId[] {
    const checked = parseKey(this.#name, this.#keys, key);
    const locks = this.#access.read(this.#name, KIND.locks, checked) as LockCollection | undefined;
    return Array.from(locks?.holders(checked) ?? [], ({ peer }) => peer);
  }

  acquire(key: K, options: Wait & Options<{ leaseMs: number }> = {}): Promise<Lease> {
    this.#access.assertAlone("acquire");
    const work = async (): Promise<Lease> =>
      ownedBy(this.#access, await this.#access.leases.acquire(this.#request(key, options, METHOD.acquire), options));
    return allowUnhandled(work(), options?.signal);
  }

  tryAcquire(key: K, options: Deadline & Options<{ leaseMs: number }> = {}): Promise<Lease | undefined> {
    this.#access.assertAlone("tryAcquire");
    const work = async (): Promise<Lease | undefined> =>
      ownedBy(
        this.#access,
        await this.#access.leases.tryAcquire(this.#request(key, options, METHOD.tryAcquire), options),
      );
    return allowUnhandled(work(), options?.signal);
  }

  run<R>(
    key: K,
    work: (lease: Lease) => R | Promise<R>,
    options: Wait & Options<{ leaseMs: number }> = {},
  ): Promise<R> {
    this.#access.assertAlone("run");
    const run = async (): Promise<R> => {
      if (typeof work !== "function") throw badOption("work", `must be a function, and is ${kindOf(work)}`);
      const lease = await this.#access.leases.acquire(this.#request(key, options, METHOD.run), options);
      try {
        return await whileKept(ownedBy(this.#access, lease), work);
      } finally {
        await lease.release();
      }
    };
    return allowUnhandled(run(), options?.signal);
  }

  /** @throws `bad-option` */
  #request(key: K, options: Options<{ leaseMs: number }>, method: Method): LockRequest {
    checkOptions(this.#access, method, options);
    const leaseMs = leaseMsOf(options.leaseMs ?? LEASE_MS);
    return { collection: this.#name, key: parseKey(this.#name, this.#keys, key), leaseMs, permits: this.#permits };
  }
}

const LEASE_MS = 15_000;

/** @throws `lease-lost`, with what `work` threw as its cause */
async function whileKept<R>(lease: HeldLease, work: (lease: Lease) => R | Promise<R>): Promise<R> {
  let result: R;
  try {
    result = await work(lease);
  } catch (error) {
    lease.checkKept(error);
    throw error;
  }
  lease.checkKept();
  return result;
}
