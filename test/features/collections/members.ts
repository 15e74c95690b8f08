import { type CollectionGroup, defineMap, internalsOf } from "../../../src/collections/index.ts";
import { KIND, putKey } from "../../../src/collections/state/index.ts";
import { textOfValue } from "../../../src/collections/values.ts";
import type { NodeDisk } from "../../../src/storage/index.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

/** Snapshots are frequent, so a member that was away gets one. */
const TUNING = { snapshotEveryEntries: 16 };

/** Joins the node to a group of collections for three. A node with a disk keeps its identity and its groups. */
export async function join(nodes: Nodes, name: string, disk?: NodeDisk): Promise<CollectionGroup> {
  const network = await nodes.start(name, disk === undefined ? {} : { disk });
  return network.collections.join("shop", { expect: 3, tuning: TUNING });
}

/** Three members that are online. */
export async function three(nodes: Nodes): Promise<[CollectionGroup, CollectionGroup, CollectionGroup]> {
  const groups = [await join(nodes, "ada"), await join(nodes, "bob"), await join(nodes, "cyd")] as const;
  await Promise.all(groups.map((group) => group.when.online()));
  return [...groups];
}

/** Sets a key of a map with a `ttlMs` on the group's clock, as a member of 0.12.0 does. */
export async function setOnGroupClock(
  group: CollectionGroup,
  name: string,
  key: string,
  ttlMs: number,
  value = "",
): Promise<void> {
  const operations = [putKey(KIND.map, name, key, textOfValue(value), { ttlMs })];
  await internalsOf(group)?.access.write(() => ({ operations, resultOf: () => undefined }), {});
}

/** How many snapshots of others the member took as its state. */
export function snapshotsOf(nodes: Nodes, name: string): number {
  const [group] = nodes.network(name).inspect().groups as readonly {
    readonly snapshots: { readonly fetched: number };
  }[];
  return group?.snapshots.fetched ?? 0;
}

/**
 * Makes calls on a follower that is cut off before it hears what became of them. The others go on, so it gets their state as a snapshot.
 *
 * @returns the calls, which have their answers soon
 */
export async function withoutAnswers<C extends readonly Promise<unknown>[]>(
  nodes: Nodes,
  groups: readonly CollectionGroup[],
  begin: (own: CollectionGroup) => C,
): Promise<{
  readonly name: string;
  readonly own: CollectionGroup;
  readonly other: CollectionGroup;
  readonly calls: C;
}> {
  const names = ["ada", "bob", "cyd"];
  const away = groups.findIndex((group) => !group.isLeader);
  const [name, others] = [names[away] as string, names.filter((_, at) => at !== away)];
  const [own, other] = [groups[away], groups.find((group) => group.isLeader)] as [CollectionGroup, CollectionGroup];
  const texts = other.collection(defineMap<string, number>("others"));
  // Only a process with a session can send without an answer.
  await own.collection(defineMap<string, number>("others")).set("x", 0);
  // It still sends, and hears nothing.
  nodes.deafen([name], others);
  const before = other.position;
  const calls = begin(own);
  await nodes.within(
    5_000,
    nodes.until(() => other.position >= before + calls.length),
  );
  nodes.cut([name], others);
  for (let at = 0; at < 80; at++) await texts.set("x", at);
  // The connections must be given up first. Otherwise messages under way would still arrive.
  await nodes.sleep(12_000);
  nodes.heal();
  return { name, own, other, calls };
}

export type Roles = Record<"leader" | "writer" | "other", CollectionGroup>;

/**
 * Three members whose nodes are named after their roles. All have written before, and have been idle for a moment.
 *
 * @param options - the options of single nodes
 */
export async function leaderAndFollowers(
  nodes: Nodes,
  options: Partial<Record<keyof Roles, NodeOptions>> = {},
): Promise<Roles> {
  const start = async (name: keyof Roles): Promise<CollectionGroup> => {
    const network = await nodes.start(name, options[name]);
    return network.collections.join("shop", { expect: 3 });
  };
  const roles = { leader: await start("leader"), writer: await start("writer"), other: await start("other") };
  for (const group of Object.values(roles)) await group.collection(defineMap<string, number>("first")).set("x", 0);
  // With `leadership: "never"` for the others, the leader would delay no entry.
  await roles.leader.transferLeadership(nodes.network("leader").peerId);
  await nodes.sleep(500);
  return roles;
}

/** The virtual time from now until the work ends. */
export async function msOf(nodes: Nodes, work: Promise<unknown>): Promise<number> {
  const startMs = nodes.nowMs();
  await work;
  return nodes.nowMs() - startMs;
}
