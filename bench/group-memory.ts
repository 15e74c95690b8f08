/** Measures an in-memory group of three. The baseline is a different build, or a raw round trip, which is the lower bound for a quorum write. */
import { type Cluster, closeCluster, makeCluster, rolesOf } from "./cluster.ts";
import {
  type Case,
  isChosen,
  type Layout,
  type Meter,
  measure,
  type OtherBuild,
  type Plan,
  type Row,
  type Target,
  WrongResult,
  warmUpByTime,
  warmUpMs,
} from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { RAW_TLS, rawPair, rawPingPong } from "./peers.ts";
import { meterOf } from "./processor.ts";

const MEMBERS = 3;
const MANY = 1_000;
const MANY_IN_FLIGHT = 4;
const WARM_UP_IN_FLIGHT = 64;

const ROLES = ["leader", "follower"] as const;

type Role = (typeof ROLES)[number];

/** A group of three, with one member for each role. */
interface Group extends Record<Role, Part> {
  readonly cluster: Cluster;
  warmUp(role: Role, durationMs: number): Promise<unknown>;
}

/** The peer of our figures. */
interface Peer {
  readonly name: string;
  readonly meter: Meter;
  /** Measures the same operation in a group of another build, or the raw round trip in the operation's unit. */
  measure(role: Role, operation: Operation): Promise<number>;
  warmUp(role: Role, durationMs: number): Promise<unknown>;
  close(): Promise<void>;
}

/** One case, measured at one member. */
interface Operation extends Pick<Case, "case" | "metric" | "unit" | "better"> {
  readonly targets: Readonly<Record<Role, Target>> | undefined;
  run(member: Part): Promise<number>;
}

export async function* groupMemory(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  for (const layout of plan.layouts) {
    const group = await startGroup(hosts, layout);
    const peer = await (plan.otherBuild === undefined
      ? rawPeer(plan, hosts, layout)
      : groupPeer(plan.otherBuild, layout));
    for (const role of ROLES) await warmUpByTime([group, peer], warmUpMs(plan), (side, ms) => side.warmUp(role, ms));
    for (const role of ROLES) {
      for (const operation of operations(plan)) {
        if (!isChosen(plan, operation.case)) continue;
        const what: Case = {
          ...operation,
          bench: "group-memory",
          metric: `${operation.metric}, ${role}`,
          peerName: peer.name,
          layout,
          target: plan.otherBuild === undefined ? operation.targets?.[role] : undefined,
          meters: { ours: meterOf(group.cluster.members), peer: peer.meter },
          ours: () => operation.run(group[role]),
          peer: () => peer.measure(role, operation),
        };
        await what.ours(); // to warm up
        await what.peer();
        yield await measure(what, plan.repeats);
      }
    }
    await endGroup(group);
    await peer.close();
    await hosts.stop();
  }
}

function operations({ isQuick }: Plan): Operation[] {
  const durationMs = sampleMs(isQuick);
  const perSecond = (
    name: string,
    metric: string,
    targets: Readonly<Record<Role, number>> | undefined,
    run: Operation["run"],
  ): Operation => ({
    case: name,
    metric,
    unit: "1/s",
    better: "higher",
    targets: targets && { leader: { ours: targets.leader }, follower: { ours: targets.follower } },
    run,
  });
  const inFlight = (count: number, targets?: Readonly<Record<Role, number>>): Operation =>
    perSecond(`in-flight-${count}`, "execute", targets, (member) => member.call("inFlight", count, durationMs));
  return [
    {
      case: "in-flight-1",
      metric: "execute, p50",
      unit: "us",
      better: "lower",
      targets: { leader: { ratio: 1 / 1.5 }, follower: { ratio: 1 / 3.2 } },
      run: (member) => member.call("alone", durationMs),
    },
    inFlight(64),
    inFlight(256, { leader: 150_000, follower: 100_000 }),
    perSecond(`execute-many-${MANY}`, "commands", { leader: 1_500_000, follower: 1_000_000 }, (member) =>
      member.call("many", "add", MANY, MANY_IN_FLIGHT, durationMs),
    ),
    perSecond("execute-many-records", "commands", undefined, (member) =>
      member.call("many", "record", MANY, MANY_IN_FLIGHT, durationMs),
    ),
    perSecond("strong-reads-256", "strong reads", { leader: 211_200, follower: 211_200 }, (member) =>
      member.call("strongReads", 256, durationMs),
    ),
  ];
}

function sampleMs(isQuick: boolean): number {
  return isQuick ? 150 : 400;
}

async function startGroup(hosts: Hosts, layout: Layout): Promise<Group> {
  const cluster = await makeCluster(hosts.places(MEMBERS, layout));
  const { leader, followers } = await rolesOf(cluster);
  const members = { leader, follower: (followers as [Part])[0] };
  return { cluster, ...members, warmUp: (role, ms) => members[role].call("inFlight", WARM_UP_IN_FLIGHT, ms) };
}

async function endGroup({ cluster }: Group): Promise<void> {
  await checkTotals(cluster);
  await closeCluster(cluster);
}

async function rawPeer(plan: Plan, hosts: Hosts, layout: Layout): Promise<Peer> {
  const raw = await rawPair(hosts, layout);
  return {
    name: `${RAW_TLS} ping-pong`,
    meter: raw.meter,
    measure: async (_, { unit }) => {
      const us = await rawPingPong(raw, sampleMs(plan.isQuick) / 2);
      return unit === "us" ? us : 1_000_000 / us;
    },
    warmUp: (_, ms) => rawPingPong(raw, ms / ROLES.length),
    close: async () => {},
  };
}

async function groupPeer({ name, hosts }: OtherBuild, layout: Layout): Promise<Peer> {
  const group = await startGroup(hosts, layout);
  return {
    name,
    meter: meterOf(group.cluster.members),
    measure: (role, operation) => operation.run(group[role]),
    warmUp: group.warmUp,
    close: async () => {
      await endGroup(group);
      await hosts.stop();
    },
  };
}

/** Checks that every acknowledged command counts once, at every member. */
async function checkTotals({ members }: Cluster): Promise<void> {
  const acknowledged = await Promise.all(members.map((member) => member.call<number>("acknowledged")));
  const expected = acknowledged.reduce((sum, count) => sum + count, 0);
  for (const member of members) {
    const total = await member.call<number>("total");
    if (total !== expected)
      throw new WrongResult(`${expected} commands were acknowledged, and a member holds ${total}`);
  }
}
