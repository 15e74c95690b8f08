/** The systems that the collections benchmark compares: mosaik groups and servers. All implement the operations in `nodes/keyed.mjs`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, closeCluster, makeCluster, rolesOf } from "./cluster.ts";
import { startEtcd } from "./etcd.ts";
import { type Plan, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { ETCD, ifAvailable, REDIS, REDIS_FSYNC, REDLOCK } from "./peers.ts";
import { type Persistence, startRedis, startRedlock } from "./redis.ts";

const MEMBERS = 3;

export type Role = "leader" | "follower";

export interface KeyedSide {
  readonly name: string;
  /** Does the operations. Servers have one client, whatever the role. */
  readonly clients: Readonly<Record<Role, Part>>;
  /** Another process, which watches. Undefined if the side has nothing to watch. */
  readonly watcher: Part | undefined;
  close(): Promise<void>;
}

/** A group of ours, with a process for each member. */
export interface KeyedGroup extends KeyedSide {
  readonly cluster: Cluster;
  readonly watcher: Part;
}

/** @param joining - options of `collections.join` */
export async function keyedGroup(hosts: Hosts, persistence: Persistence, joining: object = {}): Promise<KeyedGroup> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), (number) => ({
    module: "collections",
    part: "CollectionsNode",
    options: { ...joining, ...(persistence === "disk" ? { dataDir: join(folder, `member-${number}`) } : {}) },
  }));
  const { leader, followers } = await rolesOf(cluster);
  const [follower, watcher] = followers as [Part, Part];
  return {
    name: "mosaik",
    cluster,
    clients: { leader, follower },
    watcher,
    close: async () => {
      try {
        await checkContent(cluster);
        await closeCluster(cluster);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    },
  };
}

/** Checks that each acknowledged increment counts once at every member, and that transfers neither make nor lose anything. */
async function checkContent({ members }: Cluster): Promise<void> {
  const counts = await Promise.all(members.map((member) => member.call<number>("incremented")));
  const expected = counts.reduce((sum, count) => sum + count, 0);
  for (const member of members) {
    const { increments, balance } = await member.call<{ increments: number; balance: number }>("holds");
    if (increments !== expected)
      throw new WrongResult(`${expected} increments were acknowledged, and a member has ${increments}`);
    if (balance !== 0) throw new WrongResult(`transfers have changed the sum of all accounts by ${balance}`);
  }
}

/** A server, or several. Each has the persistence of the group with which it is compared. */
interface PeerKind {
  readonly persistence: Persistence;
  start(hosts: Hosts): Promise<KeyedSide>;
}

const PEERS: Readonly<Record<string, PeerKind>> = {
  [REDIS]: { persistence: "memory", start: (hosts) => redisSide(hosts, "memory") },
  [REDIS_FSYNC]: { persistence: "disk", start: (hosts) => redisSide(hosts, "disk") },
  [REDLOCK]: {
    persistence: "memory",
    start: async (hosts) => {
      const { name, client, stop } = await startRedlock(hosts);
      return { name, clients: { leader: client, follower: client }, watcher: undefined, close: stop };
    },
  },
  [ETCD]: {
    persistence: "disk",
    start: async (hosts) => {
      const { name, keys, stop } = await startEtcd(hosts);
      const client = await keys();
      return { name, clients: { leader: client, follower: client }, watcher: await keys(), close: stop };
    },
  },
};

async function redisSide(hosts: Hosts, persistence: Persistence): Promise<KeyedSide> {
  const { name, client, connect, stop } = await startRedis(hosts, persistence);
  return { name, clients: { leader: client, follower: client }, watcher: await connect(), close: stop };
}

/** The persistence of the group with which a peer is compared. */
export function persistenceOf(peer: string): Persistence | undefined {
  return PEERS[peer]?.persistence;
}

/** Starts those of the named peers that are wanted and available. */
export async function startPeers(
  plan: Plan,
  hosts: Hosts,
  names: Iterable<string>,
): Promise<ReadonlyMap<string, KeyedSide>> {
  const sides = new Map<string, KeyedSide>();
  for (const name of names) {
    const side = await ifAvailable(plan, name, async () => PEERS[name]?.start(hosts));
    if (side !== undefined) sides.set(name, side);
  }
  return sides;
}
