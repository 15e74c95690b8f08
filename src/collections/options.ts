import { badOption, type Deadline, kindOf, type Options, type Wait } from "../env/index.ts";
import type { Positioned } from "../groups/index.ts";
import type { Codec, Schema } from "../wire/index.ts";
import type { Lease } from "./lease.ts";
import { LIFETIME_MS_MAX, type LifetimeChange } from "./state/index.ts";

/**
 * The outcome of a write. By default, `result` is whether it changed anything, and `false` if its
 * `ifPosition` did not hold.
 */
export type Written<Result = boolean> = Promise<Positioned<Result>>;

/**
 * Conditions for a write. A method rejects with `bad-option` if you pass an option that it does not take, such as
 * `ttlMs` for `push`.
 */
export type WriteOptions = LeaseOptions & {
  /**
   * Compare-and-swap: writes only if the key was last written at this `position`, which `entry` returns. Otherwise the
   * result is `false`. With 0, the key must not exist, so write `entry?.position ?? 0`: `undefined` is an error.
   */
  readonly ifPosition?: number;
};
/**
 * With `lease`, the write applies only if the group still considers the lease held. Otherwise it rejects with
 * `lease-lost` and changes nothing.
 */
export type LeaseOptions = Deadline &
  Options<{
    /** The lease of a lock that you hold. If that lock is lost, the write rejects with `lease-lost`. */
    lease: Lease;
  }>;
/**
 * When an entry expires. A write with no lifetime makes the entry permanent, even if it had one before.
 *
 * `leaseMs` uses the group's clock, which never runs faster than real time, so a leased entry never expires early.
 * The clock keeps running during an election or a loss of quorum. It pauses while all voters are down. It also pauses
 * if a majority of the voters restarts while disconnected from the rest. A graceful shutdown and a backup store the
 * clock, to within a second. If all voters crash, or close without a quorum, the clock continues from the last write or
 * graceful shutdown of a voter.
 *
 * If a process is unreachable for longer than `leaseMs`, its keys expire. The process recreates them when it
 * reconnects, except for:
 *
 * - Keys that were written or deleted after they expired.
 * - Keys that it wrote with `{ lease }`, if it no longer holds that lock.
 * - Keys that it wrote in a transaction that required several locks.
 *
 * The group keeps a record of recently expired keys, so that the process knows which ones to recreate. Once the record
 * exceeds 1 MiB of keys (about 5,000 short ones) or 4 MiB of values, the oldest keys may be dropped from it. A deleted
 * key can then reappear in two cases:
 *
 * - The process catches up from a snapshot and cannot tell which of its keys were deleted, so it recreates all of them.
 * - The key has dropped out of the record, and the `delete` arrives just as the process is recreating it.
 *
 * `ttlMs` and `expiresAt` set a deadline on the leader's wall clock. No other clock matters.
 * - Once that clock reaches the deadline, reads and writes treat the entry as missing, even while there is no leader.
 *   The leader removes the entry, and `watch` then reports a `delete`.
 * - Keep the voters' clocks synchronized, because a new leader whose clock differs moves all deadlines by that much.
 * - `watch({ initial: true })` skips entries that are past their deadline. If a skipped entry turns out to have been
 *   renewed, the watcher receives it later.
 */
export type Lifetime = {
  /**
   * The entry's time to live, from when the group accepts the write. It follows the leader's wall clock, so neither an
   * outage nor the restore of a backup extends it.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Keeps the entry while this process runs, like a key with a lease in etcd. The process renews it automatically, and
   * it expires this long after the group last had contact with the process. It does not count down while the group
   * is down.
   */
  readonly leaseMs?: number | undefined;
  /** When the entry expires by the leader's wall clock, as a `Date` or in milliseconds since 1970. */
  readonly expiresAt?: number | Date | undefined;
};
/** Options for the keys of a collection. */
export type KeyOptions<Key> = {
  /** A schema that validates keys and determines their type. */
  readonly keys?: Schema<Key> | undefined;
};
/** Options for the values of a collection. */
export type ValueOptions<Value, In> = {
  /**
   * Determines the type of the values and validates writes. It does not validate values that are already stored.
   *
   * A map's `increment` validates its sum without transforming it. It cannot do that if the schema scales numbers, as
   * `z.number().transform((n) => n * 100)` does, because a sum is then not an input.
   */
  readonly schema?: Schema<Value, In> | undefined;
  /** Converts values to bytes and back, which class instances need. Default: MessagePack for plain data. */
  readonly codec?: Codec<Value> | undefined;
};
/** Selects some keys of a map or a set. */
export type PrefixOption = {
  /** Selects the string keys that start with it. */
  readonly prefix?: string | undefined;
};
/** The options of `watch`. */
export type WatchOptions<Key> = Wait &
  Options<{
    /** Yields the existing entries first. */
    initial: boolean;
    /** Filters the changes by key. */
    where: (key: Key) => boolean;
  }>;

/** A shorter lease could expire during a leader failover. */
const LEASE_MS_MIN = 5_000;

/** @throws `bad-option` */
export function lifetimeOf({ ttlMs, leaseMs, expiresAt }: Lifetime): LifetimeChange {
  if (expiresAt !== undefined) {
    if (ttlMs === undefined && leaseMs === undefined) return { expiresAt: wallTimeOf("expiresAt", expiresAt) };
    throw badOption("expiresAt", "cannot be combined with `ttlMs` or `leaseMs`: pass only one of them");
  }
  if (ttlMs !== undefined && leaseMs !== undefined)
    throw badOption("ttlMs", "cannot be combined with `leaseMs`: pass only one of them");
  if (ttlMs !== undefined) return { ttlMs: wholeMs("ttlMs", ttlMs, 1), onWallClock: true };
  return leaseMs === undefined ? undefined : { leaseMs: leaseMsOf(leaseMs) };
}

/** @throws `bad-option` */
export function leaseMsOf(leaseMs: number): number {
  // Members cannot decode a longer lease, and this one already lasts for centuries.
  return Math.min(wholeMs("leaseMs", leaseMs, LEASE_MS_MIN), LIFETIME_MS_MAX);
}

/** As milliseconds these are times before 1974, and as seconds they are present dates, such as the `exp` of a JWT. */
const LIKELY_SECONDS = { from: 1e9, below: 1e11 } as const;

/** @throws `bad-option` */
export function wallTimeOf(option: string, time: number | Date): number {
  const ms: unknown = typeof time === "object" ? time?.getTime?.() : time;
  if (typeof ms !== "number" || !Number.isFinite(ms)) {
    throw badOption(option, `must be a valid Date or milliseconds since 1970, got ${kindOf(time)}`);
  }
  if (ms === time && ms >= LIKELY_SECONDS.from && ms < LIKELY_SECONDS.below) {
    throw badOption(
      option,
      `must be milliseconds since 1970, got ${ms}, which looks like seconds: multiply it by 1000`,
    );
  }
  return Math.min(Math.max(0, Math.ceil(ms)), LIFETIME_MS_MAX);
}

function wholeMs(option: string, ms: unknown, min: number): number {
  if (typeof ms === "number" && ms >= min && ms < Number.MAX_SAFE_INTEGER) return Math.ceil(ms);
  throw badOption(option, `must be a number of milliseconds, at least ${min}, got ${kindOf(ms)}`);
}
