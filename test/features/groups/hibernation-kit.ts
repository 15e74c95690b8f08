import { ok } from "node:assert/strict";
import { THIS_CODE } from "../../../src/groups/api/group-registry.ts";
import type { GroupCode, GroupTuning } from "../../../src/groups/index.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { Counter, type Counters, type NodeOptions, type Nodes } from "../../support/groups/nodes.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;
/** Like 0.2.0, it never hibernates. */
export const SLEEPLESS: GroupCode = { ...THIS_CODE, features: THIS_CODE.features & ~GROUP_FEATURE.hibernation };

/** The handles of one group, by node. */
export type Handles = ReadonlyMap<string, Counters>;

export async function startAll(nodes: Nodes, options: NodeOptions = {}): Promise<void> {
  for (const name of NAMES) await nodes.start(name, options);
}

/** Joins all nodes to a group, and makes `leader` lead it. */
export async function joinLedBy(nodes: Nodes, group: string, leader: string, tuning?: GroupTuning): Promise<Handles> {
  const handles = new Map(
    NAMES.map(
      (name) => [name, nodes.network(name).groups.join(group, { expect: 3, machine: Counter, tuning })] as const,
    ),
  );
  await nodes.within(20_000, Promise.all([...handles.values()].map((handle) => handle.when.online())));
  const own = handles.get(leader as "ada") as Counters;
  if (!own.isLeader) await own.transferLeadership(nodes.network(leader).peerId);
  return handles;
}

/** The number of groups in which this node hibernates. */
export function asleep(nodes: Nodes, name: string): number {
  const groups = nodes.network(name).inspect()["groups"] as readonly { readonly isHibernating: boolean }[];
  return groups.filter(({ isHibernating }) => isHibernating).length;
}

export async function untilAsleep(nodes: Nodes, groups: number, names: readonly string[] = NAMES): Promise<void> {
  const untilMs = nodes.nowMs() + 15_000;
  while (!names.every((name) => asleep(nodes, name) === groups)) {
    ok(nodes.nowMs() < untilMs, `hibernating groups per node: ${names.map((name) => asleep(nodes, name))}`);
    await nodes.sleep(250);
  }
}

export function leaderOf(handles: Handles): string {
  return [...handles].find(([, handle]) => handle.isLeader)?.[0] ?? "";
}
