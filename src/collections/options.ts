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
 *
 * `expiresAt`: it lives until this time by the wall clock, a `Date` or milliseconds since 1970, so it does not outlive an
 * outage or come back with a backup. A write with it fails with `command-unsupported` until the group has been upgraded
 * to 0.3.0.
 */
export type Lifetime = Options<{ ttlMs: number; leaseMs: number; expiresAt: number | Date }>;
/** `keys` gives the type of the keys, and checks them. */
export type KeyOptions<K> = Options<{ keys: Schema<K> }>;
/** `schema` gives the type of the values, and checks what enters. It does not look at what is stored already. */
export type ValueOptions<V, In> = Options<{ schema: Schema<V, In>; codec: Codec<V> }>;
/** `initial`: begin with what is there. `where`: only changes of these keys. */
export type WatchOptions<K> = Wait & Options<{ initial: boolean; where: (key: K) => boolean }>;

/** A shorter silence may be that of a leader. */
const LEASE_MS_MIN = 5_000;

/** @throws `bad-option` */
export function lifetimeOf({ ttlMs, leaseMs, expiresAt }: Lifetime): LifetimeChange {
  if (expiresAt !== undefined) {
    if (ttlMs === undefined && leaseMs === undefined) return { expiresAt: deadlineOf(expiresAt) };
    throw badOption("expiresAt", "excludes `ttlMs` and `leaseMs`: pass only one of them");
  }
  if (ttlMs !== undefined && leaseMs !== undefined) throw badOption("ttlMs", "excludes `leaseMs`: give one of them");
  if (ttlMs !== undefined) return { ttlMs: wholeMs("ttlMs", ttlMs, 1) };
  return leaseMs === undefined ? undefined : { leaseMs: leaseMsOf(leaseMs) };
}

/** @throws `bad-option` */
export function leaseMsOf(leaseMs: number): number {
  // Members cannot decode a longer lease, and this one already lasts for centuries.
  return Math.min(wholeMs("leaseMs", leaseMs, LEASE_MS_MIN), LIFETIME_MS_MAX);
}

/** As milliseconds these are times before 1974, and as seconds they are present dates, such as the `exp` of a JWT. */
const LIKELY_SECONDS = { from: 1e9, below: 1e11 } as const;

function deadlineOf(expiresAt: number | Date): number {
  const ms: unknown = typeof expiresAt === "object" ? expiresAt?.getTime?.() : expiresAt;
  if (typeof ms !== "number" || !Number.isFinite(ms)) {
    throw badOption("expiresAt", `must be a valid Date or milliseconds since 1970, got ${kindOf(expiresAt)}`);
  }
  if (ms === expiresAt && ms >= LIKELY_SECONDS.from && ms < LIKELY_SECONDS.below) {
    throw badOption(
      "expiresAt",
      `must be milliseconds since 1970, got ${ms}, which looks like seconds: multiply it by 1000`,
    );
  }
  return Math.min(Math.max(0, Math.ceil(ms)), LIFETIME_MS_MAX);
}

function wholeMs(option: string, ms: unknown, min: number): number {
  if (typeof ms === "number" && ms >= min && ms < Number.MAX_SAFE_INTEGER) return Math.ceil(ms);
  throw badOption(option, `must be a number of milliseconds, at least ${min}, and is ${kindOf(ms)}`);
}
