import { type ByteReader, type ByteWriter, DecodeError } from "../../wire/index.ts";
import type { Key } from "../keys.ts";
import type { Clients } from "./clients.ts";
import type { Kind } from "./kind-codes.ts";

/** A time by the wall clock, in ms since 1970. Since version 2. */
export interface WallDeadline {
  readonly expiresAt: number;
}

/** From this version on, lifetimes follow the leader's wall clock instead of the sender's. */
export const LEADER_CLOCK_VERSION = 7;

/** Becomes a `WallDeadline` when its command is applied. Since version 7. */
export interface WallTtl {
  readonly ttlMs: number;
  readonly onWallClock: true;
}

/** How long an entry lives: until `dueMs` by the group's time, until a deadline, or as long as its client renews it. */
export type Lifetime = { readonly dueMs: number } | WallDeadline | ClientLease;

/** Expires once the client has sent nothing for `leaseMs`. */
export interface ClientLease {
  readonly client: number;
  readonly leaseMs: number;
  /**
   * The client's claim to the lock under which the entry got this lifetime. 0 for several locks, which matches no
   * claim. Since version 2.
   */
  readonly claim?: number;
}

/** Everything that is needed to write a leased key again. */
export interface LeasedKey {
  readonly collection: string;
  readonly kind: Kind;
  readonly key: Key;
  readonly value: string;
  readonly lease: ClientLease;
}

/** A leased key that expired at `position` because the group did not hear from its owner. */
export interface ExpiredLease extends LeasedKey {
  readonly position: number;
}

/** The lifetime that a write requests. Undefined means permanent, and `kept` means unchanged. */
export type LifetimeChange =
  | undefined
  | "kept"
  // By the group's time.
  | { readonly ttlMs: number }
  | WallTtl
  | WallDeadline
  | { readonly leaseMs: number };

/** Longer lifetimes are effectively permanent. */
export const LIFETIME_MS_MAX = 2 ** 43;
const TAG = { ever: 0, kept: 1, ttl: 2, lease: 3, deadline: 4, fencedLease: 5, wallTtl: 6 } as const;

export function writeLifetimeChange(writer: ByteWriter, change: LifetimeChange): void {
  if (change === undefined) writer.u8(TAG.ever);
  else if (change === "kept") writer.u8(TAG.kept);
  else if ("ttlMs" in change)
    writer.u8("onWallClock" in change ? TAG.wallTtl : TAG.ttl).varint(Math.min(change.ttlMs, LIFETIME_MS_MAX));
  else if ("expiresAt" in change) writer.u8(TAG.deadline).varint(change.expiresAt);
  else writer.u8(TAG.lease).varint(Math.min(change.leaseMs, LIFETIME_MS_MAX));
}

/** @throws DecodeError */
export function readLifetimeChange(reader: ByteReader): LifetimeChange {
  const tag = reader.u8();
  if (tag === TAG.ever) return undefined;
  if (tag === TAG.kept) return "kept";
  if (tag === TAG.ttl) return { ttlMs: reader.varint(LIFETIME_MS_MAX) };
  if (tag === TAG.wallTtl) return { ttlMs: reader.varint(LIFETIME_MS_MAX), onWallClock: true };
  if (tag === TAG.lease) return { leaseMs: reader.varint(LIFETIME_MS_MAX) };
  if (tag === TAG.deadline) return { expiresAt: reader.varint(LIFETIME_MS_MAX) };
  throw new DecodeError("unknown lifetime type");
}

export function writeLifetime(writer: ByteWriter, lifetime: Lifetime | undefined): void {
  if (lifetime === undefined) writer.u8(TAG.ever);
  else if ("dueMs" in lifetime) writer.u8(TAG.ttl).varint(lifetime.dueMs);
  else if ("expiresAt" in lifetime) writer.u8(TAG.deadline).varint(lifetime.expiresAt);
  else if (lifetime.claim === undefined) writer.u8(TAG.lease).varint(lifetime.client).varint(lifetime.leaseMs);
  else writer.u8(TAG.fencedLease).varint(lifetime.client).varint(lifetime.leaseMs).varint(lifetime.claim);
}

/** @throws DecodeError */
export function readLifetime(reader: ByteReader): Lifetime | undefined {
  const tag = reader.u8();
  if (tag === TAG.ever) return undefined;
  if (tag === TAG.ttl) return { dueMs: reader.varint() };
  if (tag === TAG.fencedLease)
    return { client: reader.varint(), leaseMs: reader.varint(LIFETIME_MS_MAX), claim: reader.varint() };
  if (tag === TAG.lease) return { client: reader.varint(), leaseMs: reader.varint(LIFETIME_MS_MAX) };
  if (tag === TAG.deadline) return { expiresAt: reader.varint(LIFETIME_MS_MAX) };
  throw new DecodeError("unknown lifetime type");
}

export function isWallTtl(change: unknown): change is WallTtl {
  return typeof change === "object" && change !== null && "onWallClock" in change;
}

export function deadlineOf({ ttlMs }: WallTtl, startMs: number): WallDeadline {
  return { expiresAt: Math.min(Math.ceil(Math.max(0, startMs) + ttlMs), LIFETIME_MS_MAX) };
}

/** The wall-clock time at which the lifetime ends. Infinity unless it is a deadline. */
export function expiresAtOf(lifetime: Lifetime | undefined): number {
  return lifetime !== undefined && "expiresAt" in lifetime ? lifetime.expiresAt : Number.POSITIVE_INFINITY;
}

/**
 * The group's time at which the lifetime ends, as far as is known now. Infinity for a deadline, which that time never
 * ends.
 */
export function dueMsOf(lifetime: Lifetime, clients: Clients): number {
  if ("expiresAt" in lifetime) return Number.POSITIVE_INFINITY;
  return "dueMs" in lifetime ? lifetime.dueMs : clients.heardMs(lifetime.client) + lifetime.leaseMs;
}
