import { deepEqual, ok } from "node:assert/strict";
import type { CollectionGroup } from "../../../../src/index.ts";
import type { Director, Sim } from "../../../../src/sim/simulate.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import type { MemoryConnection } from "../../../../src/transport/memory/connection.ts";
import { defineLocks, defineMap } from "../../../compat/builds/builds.ts";

const Locks = defineLocks<number>("locks");
const Notes = defineMap<number, number>("notes");

export interface Member {
  readonly node: SimulatedNode;
  readonly groups: readonly CollectionGroup[];
}

export interface Cluster {
  readonly sim: Director;
  /** The first one leads all groups, unless `mayAllLead` is set. */
  readonly members: readonly [Member, Member, Member];
  /** The dialer's end of each connection that groups have opened. */
  readonly dials: readonly MemoryConnection[];
  onDial?: () => void;
}

/** Starts the voters `ada`, `bob` and `cyd`, and waits until their groups hibernate. */
export async function startCluster(given: Sim, { groupCount = 1, mayAllLead = false } = {}): Promise<Cluster> {
  const sim = given as Director;
  const { wire } = sim.simulation;
  const dials: MemoryConnection[] = [];
  const start = async (name: string): Promise<Member> => {
    const node = await sim.simulation.addNode(name);
    const options = { expect: 3, leadership: mayAllLead || name === "ada" ? "normal" : "never" } as const;
    const groups = Array.from({ length: groupCount }, (_, at) => node.network.collections.join(`shop-${at}`, options));
    return { node, groups };
  };
  const connect = wire.connect.bind(wire);
  let cluster: Cluster | undefined;
  wire.connect = (dialler, address, protocol) => {
    const end = connect(dialler, address, protocol);
    if (!/^mosaik\/(group|carrier)\//.test(protocol)) return end;
    dials.push(end);
    cluster?.onDial?.();
    return end;
  };
  const members = [await start("ada"), await start("bob"), await start("cyd")] as const;
  await writeMs(sim, members);
  await sim.sleep(10_000 + 2_000 * sim.random());
  cluster = { sim, members, dials };
  return cluster;
}

/** The virtual time that one write of each member to each of its groups takes. */
export async function writeMs({ simulation: { world } }: Director, members: readonly Member[]): Promise<number> {
  const startUs = world.nowUs;
  await Promise.all(members.flatMap(({ groups }) => groups.map((group) => group.collection(Notes).set(0, startUs))));
  return (world.nowUs - startUs) / 1_000;
}

/** A firewall forgets the connections of these members. */
export function forget({ sim, members }: Cluster, behind: readonly Member[]): void {
  for (const one of behind)
    for (const other of members) if (other !== one) sim.simulation.breakConnections("half-open", one.node, other.node);
}

/** Forgets connections just before the renewals are due. No lock may end, and writes may pause only briefly. */
export async function survivesFirewall(cluster: Cluster, behind: readonly Member[], pauseMsMax: number): Promise<void> {
  const { sim, members } = cluster;
  const leases = await Promise.all(
    members.flatMap(({ groups }, key) => groups.map((group) => group.collection(Locks).acquire(key))),
  );
  await sim.sleep(4_900);
  forget(cluster, behind);
  const pauseMs = await writeMs(sim, members);
  ok(pauseMs <= pauseMsMax, `writes paused for ${pauseMs} ms`);
  await sim.sleep(16_000);
  ok(leases.every((lease) => lease.isHeld));
}

/** Runs `trouble`, which must close no connection and leave no new one. Returns how many were dialed. */
export async function keepsConnections({ sim, dials }: Cluster, trouble: () => Promise<void>): Promise<number> {
  const open = (): number[] => dials.flatMap((end, at) => (end.isOver ? [] : [at]));
  const [before, count] = [open(), dials.length];
  await trouble();
  await sim.sleep(10_000);
  deepEqual(open(), before);
  return dials.length - count;
}

/** Holds the data on the connections between `ada` and `bob`, until one of them has dialed this many new ones. */
export function answerAtDial(cluster: Cluster, count: number): Promise<void> {
  const addresses = cluster.members.slice(0, 2).map(({ node }) => node.address);
  const ends = cluster.dials
    .filter((end) => !end.isOver && addresses.includes(end.localAddress) && addresses.includes(end.remoteAddress))
    .flatMap((end) => [end, end.peer]);
  for (const end of ends) end.pause();
  const oldCount = cluster.dials.length;
  // Each side starts with its own trial.
  const dialsOf = (address: string): number =>
    cluster.dials.slice(oldCount).filter((end) => end.localAddress === address).length;
  const hasDialed = (): boolean => addresses.some((address) => dialsOf(address) >= count);
  cluster.onDial = () => {
    if (hasDialed()) for (const end of ends) end.resume();
  };
  return cluster.sim.until(hasDialed, { withinMs: 6_000 });
}
