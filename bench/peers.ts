import { type Layout, type Meter, MissingPeer, type Plan } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { meterOf } from "./processor.ts";

/** The baseline of every network benchmark: a program that uses only `node:tls`. */
export const RAW_TLS = "node:tls";
/** Three etcd processes, with a client from npm. */
export const ETCD = "etcd";
/** Three etcd processes, with etcd's own Go client. */
export const ETCD_GO = "etcd-go";
/** A NATS server, with a client from npm. */
export const NATS = "nats";
/** A Redis server that keeps its data in memory, with a client from npm. */
export const REDIS = "redis";
/** A Redis server that syncs each write. */
export const REDIS_FSYNC = "redis-fsync";
/** A Redis primary with two replicas, whose client waits for one of them. It syncs each write in the durable cases. */
export const REDIS_REPLICATED = "redis-replicated";
/** Locks on three Redis servers, with a client from npm. */
export const REDLOCK = "redlock";
/** A PostgreSQL primary with two replicas, which waits for one of them, and a client from npm. */
export const POSTGRES = "postgres";
/** The job queue from npm, on one Redis server. */
export const BULLMQ = "bullmq";
/** Three Restate servers, and one process with its SDK from npm. */
export const RESTATE = "restate";

export function isWanted({ peers }: Pick<Plan, "peers">, name: string): boolean {
  return peers?.includes(name) ?? true;
}

/** Starts a peer. Returns undefined if it is not wanted, or not available. A peer that was asked for by name must be available. */
export async function ifAvailable<P>(plan: Plan, name: string, start: () => Promise<P>): Promise<P | undefined> {
  if (!isWanted(plan, name)) return undefined;
  try {
    return await start();
  } catch (error) {
    if (!(error instanceof MissingPeer) || plan.peers !== undefined) throw error;
    plan.leaveOut(`${name}: ${error.message}`);
    return undefined;
  }
}

/** A raw client, and the port of a raw server. */
export interface RawPair {
  readonly client: Part;
  readonly port: number;
  readonly meter: Meter;
}

export async function rawPair(hosts: Hosts, layout: Layout): Promise<RawPair> {
  const [near, far] = hosts.places(2, layout);
  if (near === undefined || far === undefined) throw new RangeError("two places");
  const server = await far.make("raw", "RawServer");
  const client = await near.make("raw", "RawClient");
  return { client, port: await server.call<number>("port"), meter: meterOf([client, server]) };
}

export const MESSAGE_BYTES = 100;

/** The median round trip, in microseconds. */
export function rawPingPong({ client, port }: RawPair, durationMs: number): Promise<number> {
  return client.call<number>("pingPong", port, { bytes: MESSAGE_BYTES, durationMs });
}
