import { badOption, kindOf, type Options, type Wait } from "../env/index.ts";
import type { Deadline, Positioned } from "../groups/index.ts";
import type { Codec, Schema } from "../wire/index.ts";
import type { Lease } from "./lease.ts";
import { LIFETIME_MS_MAX, type LifetimeChange } from "./state/index.ts";

/** What a write gives. By default: whether it changed something, or `false` if a condition of `WriteOptions` did not hold. */
export type Written<R = boolean> = Promise<Positioned<R>>;

/**
 * Conditions of a write. `ifPosition`: only if it was last written there; 0: only if it is absent. `lease`: only while
 * it is held, as the group sees it. If they do not hold, the result is `false`, and nothing changes.
 */
export type WriteOptions = Deadline & Options<{ ifPosition: number; lease: Lease }>;
/** `lease`: write only while it is held, as the group sees it. Otherwise the call rejects with `lease-lost`, and nothing changes. */
export type LeaseOptions = Deadline & Options<{ lease: Lease }>;
/**
 * `ttlMs`: the entry lives for so long, by the group's time. `leaseMs`: it lives as long as this process, and so long
 * after that was last heard. Time in which no leader served does not count. Neither ends early. Without them the entry
 * lives for ever, whatever was said before.
 */
export type Lifetime = Options<{ ttlMs: number; leaseMs: number }>;
/** `keys` gives the type of the keys, and checks them. */
export type KeyOptions<K> = Options<{ keys: Schema<K> }>;
/** `schema` gives the type of the values, and checks what enters. It does not look at what is stored already. */
export type ValueOptions<V, In> = Options<{ schema: Schema<V, In>; codec: Codec<V> }>;
/** `initial`: begin with what is there. `where`: only changes of these keys. */
export type WatchOptions<K> = Wait & Options<{ initial: boolean; where: (key: K) => boolean }>;

/** A shorter silence may be that of a leader. */
const LEASE_MS_MIN = 5_000;

/** @throws `bad-option` */
export function lifetimeOf({ ttlMs, leaseMs }: Lifetime): LifetimeChange {
  if (ttlMs !== undefined && leaseMs !== undefined) throw badOption("ttlMs", "excludes `leaseMs`: give one of them");
  if (ttlMs !== undefined) return { ttlMs: wholeMs("ttlMs", ttlMs, 1) };
  return leaseMs === undefined ? undefined : { leaseMs: leaseMsOf(leaseMs) };
}

/** @throws `bad-option` */
export function leaseMsOf(leaseMs: number): number {
  // Members cannot decode a longer lease, and this one already lasts for centuries.
  return Math.min(wholeMs("leaseMs", leaseMs, LEASE_MS_MIN), LIFETIME_MS_MAX);
}

function wholeMs(option: string, ms: unknown, min: number): number {
  if (typeof ms === "number" && ms >= min && ms < Number.MAX_SAFE_INTEGER) return Math.ceil(ms);
  throw badOption(option, `must be a number of milliseconds, at least ${min}, and is ${kindOf(ms)}`);
}
