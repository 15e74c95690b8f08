/** Shared by the benchmarks of durable groups: three processes with data directories, and their baselines. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, closeCluster, makeCluster, rolesOf } from "./cluster.ts";
import { type Etcd, startEtcd } from "./etcd.ts";
import { type Meter, type Plan, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { ETCD, ifAvailable, isWanted, RAW_TLS, type RawPair, rawPair } from "./peers.ts";
import { meterOf } from "./processor.ts";

const MEMBERS = 3;

/** A group of three processes, with their data on the disk of the system's temporary folder. */
export interface DurableGroup {
  readonly leader: Part;
  readonly follower: Part;
  readonly meter: Meter;
  /** Checks that each acknowledged write counts once at every member, and ends the group. */
  close(): Promise<void>;
}

export async function durableGroup(hosts: Hosts): Promise<DurableGroup> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), (number) => ({
    module: "store",
    part: "StoreMember",
    options: { dataDir: join(folder, `member-${number}`) },
  }));
  const { leader, followers } = await rolesOf(cluster);
  return {
    leader,
    follower: followers[0] as Part,
    meter: meterOf(cluster.members),
    close: async () => {
      try {
        await checkPuts(cluster);
        await closeCluster(cluster);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    },
  };
}

async function checkPuts({ members }: Cluster): Promise<void> {
  const acknowledged = await Promise.all(members.map((member) => member.call<number>("acknowledged")));
  const expected = acknowledged.reduce((sum, count) => sum + count, 0);
  for (const member of members) {
    const { puts } = await member.call<{ puts: number }>("holds");
    if (puts !== expected) throw new WrongResult(`${expected} writes were acknowledged, and a member counts ${puts}`);
  }
}

/** The peers that are wanted and available. A peer that was asked for by name must be available. */
export interface Peers {
  readonly raw: RawPair | undefined;
  readonly etcd: Etcd | undefined;
  /** A group of the other build. */
  readonly other: (DurableGroup & { readonly name: string }) | undefined;
}

export async function startPeers(plan: Plan, hosts: Hosts): Promise<Peers> {
  const { otherBuild } = plan;
  if (otherBuild !== undefined) {
    const other = { ...(await durableGroup(otherBuild.hosts)), name: otherBuild.name };
    return { raw: undefined, etcd: undefined, other };
  }
  const raw = isWanted(plan, RAW_TLS) ? await rawPair(hosts, "processes") : undefined;
  return { raw, etcd: await ifAvailable(plan, ETCD, () => startEtcd(hosts)), other: undefined };
}
