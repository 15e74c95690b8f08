import { type Layout, MissingPeer, type Plan } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";

/** The baseline of every network benchmark: a program that uses only `node:tls`. */
export const RAW_TLS = "node:tls";
/** Three etcd processes, with a client from npm. */
export const ETCD = "etcd";
/** A NATS server, with a client from npm. */
export const NATS = "nats";
/** A Redis server that keeps its data in memory, with a client from npm. */
export const REDIS = "redis";
/** A Redis server that syncs each write. */
export const REDIS_FSYNC = "redis-fsync";
/** Locks on three Redis servers, with a client from npm. */
export const REDLOCK = "redlock";

export function isWanted({ peer }: Pick<Plan, "peer">, name: string): boolean {
  return peer === undefined || peer === name;
}

/** Starts a peer. Returns undefined if it is not wanted, or not available. A peer that was asked for by name must be available. */
export async function ifAvailable<P>(plan: Plan, name: string, start: () => Promise<P>): Promise<P | undefined> {
  if (!isWanted(plan, name)) return undefined;
  try {
    return await start();
  } catch (error) {
    if (!(error instanceof MissingPeer) || plan.peer === name) throw error;
    plan.leaveOut(`${name}: ${error.message}`);
    return undefined;
  }
}

/** A raw client, and the port of a raw server. */
export interface RawPair {
  readonly client: Part;
  readonly port: number;
}

export async function rawPair(hosts: Hosts, layout: Layout): Promise<RawPair> {
  const [near, far] = hosts.places(2, layout);
  if (near === undefined || far === undefined) throw new RangeError("two places");
  const server = await far.make("raw", "RawServer");
  return { client: await near.make("raw", "RawClient"), port: await server.call<number>("port") };
}

export const MESSAGE_BYTES = 100;

/** The median round trip, in microseconds. */
export function rawPingPong({ client, port }: RawPair, durationMs: number): Promise<number> {
  return client.call<number>("pingPong", port, { bytes: MESSAGE_BYTES, durationMs });
}
