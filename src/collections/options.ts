import { badOption, type Deadline, kindOf, type Options, type Wait } from "../env/index.ts";
import type { Positioned } from "../groups/index.ts";
import type { Codec, Schema } from "../wire/index.ts";
import type { Lease } from "./lease.ts";
import { LIFETIME_MS_MAX, type LifetimeChange } from "./state/index.ts";

/** The outcome of a write. By default, `result` is whether it changed anything, and `false` if a condition in `WriteOptions` failed. */
export type Written<R = boolean> = Promise<Positioned<R>>;

/**
 * Conditions for a write. `ifPosition` requires that the last write was at that position, or with 0, that the key is absent. `lease` requires that the group
 * still considers the lease held. If a condition fails, the result is `false` and nothing changes.
 */
export type WriteOptions = Deadline & Options<{ ifPosition: number; lease: Lease }>;
/** With `lease`, the write applies only if the group still considers the lease held. Otherwise it rejects with `lease-lost` and changes nothing. */
export type LeaseOptions = Deadline & Options<{ lease: Lease }>;
/**
 * When an entry expires. `ttlMs` is its time to live, in group time. With `leaseMs`, it lives as long as this process, and expires that long after the group
 * last heard from the process. Neither expires early, and time without a leader does not count. A write with no lifetime makes the entry permanent, even if
 * it had one before.
 *
 * `expiresAt` is a wall-clock time, as a `Date` or in milliseconds since 1970, so the entry does not outlive an outage or come back with a backup. Such a
 * write fails with `command-unsupported` until the group has been upgraded to 0.3.0.
 */
export type Lifetime = Options<{ ttlMs: number; leaseMs: number; expiresAt: number | Date }>;
/** `keys` is a schema that validates keys and determines their type. */
export type KeyOptions<K> = Options<{ keys: Schema<K> }>;
/** `schema` determines the type of the values and validates writes. It does not validate values that are already stored. */
export type ValueOptions<V, In> = Options<{ schema: Schema<V, In>; codec: Codec<V> }>;
/** `initial` yields the existing entries first. `where` filters the changes by key. */
export type WatchOptions<K> = Wait & Options<{ initial: boolean; where: (key: K) => boolean }>;

/** A shorter lease could expire during a leader failover. */
const LEASE_MS_MIN = 5_000;

/** @throws `bad-option` */
export function lifetimeOf({ ttlMs, leaseMs, expiresAt }: Lifetime): LifetimeChange {
  if (expiresAt !== undefined) {
    if (ttlMs === undefined && leaseMs === undefined) return { expiresAt: deadlineOf(expiresAt) };
    throw badOption("expiresAt", "cannot be combined with `ttlMs` or `leaseMs`: pass only one of them");
  }
  if (ttlMs !== undefined && leaseMs !== undefined)
    throw badOption("ttlMs", "cannot be combined with `leaseMs`: pass only one of them");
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
  throw badOption(option, `must be a number of milliseconds, at least ${min}, got ${kindOf(ms)}`);
}
