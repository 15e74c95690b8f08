import { defineMachine, defineMap } from "../../../../src/index.ts";
import type { Counters, NodeOptions, Nodes } from "../../../support/groups/nodes.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;

/** Calls `write` at this interval until the returned function is called. Failures are ignored, because the tests cause some. */
export function trickle(nodes: Nodes, everyMs: number, write: () => Promise<unknown>): () => void {
  const env = nodes.world.env("sim");
  const next = (): void => {
    write().catch(() => undefined);
    timer = env.after(everyMs, next);
  };
  let timer = env.after(0, next);
  return () => timer.cancel();
}

/** Counts the timers that the nodes start in five seconds, whether they fire or not. @returns the count for one second */
async function timersPerSecond(nodes: Nodes): Promise<number> {
  const { world } = nodes;
  const schedule = world.schedule;
  let count = 0;
  world.schedule = (delayUs, node, label, run) => {
    // Shorter delays are those of the network.
    if (label === "timer" && delayUs >= 1_000 && node.name !== "sim") count++;
    return schedule.call(world, delayUs, node, label, run);
  };
  await nodes.sleep(5_000);
  world.schedule = schedule;
  return count / 5;
}

/** Each build accepts only its own definitions. */
export interface Definitions {
  readonly defineMachine: typeof defineMachine;
  readonly defineMap: typeof defineMap;
}

/** Joins a group on a node. @returns its handle, and a function that makes one call */
export type Workload = (
  network: ReturnType<Nodes["network"]>,
  build: Definitions,
) => { readonly group: Pick<Counters, "isLeader">; readonly call: () => Promise<unknown> };

export const WRITES = {
  "a collection's `set`": (network, { defineMap }) => {
    const group = network.collections.join("data", { expect: 3 });
    const map = group.collection(defineMap<string, number>("map"));
    return { group, call: () => map.set("key", 1) };
  },
  "a state machine's command": (network, { defineMachine }) => {
    const machine = defineMachine("counter", {
      state: () => ({ value: 0 }),
      commands: { add: (state, by: number) => (state.value += by) },
      queries: { value: (state) => state.value },
    });
    const group = network.groups.join("counter", { expect: 3, machine });
    return { group, call: () => group.execute({ add: 1 }) };
  },
} satisfies Record<string, Workload>;

/** Starts three members, of which a follower calls at this interval. @returns the timers that they start in a second, once the group is steady */
export async function timersOf(
  nodes: Nodes,
  workload: Workload,
  everyMs: number,
  build: Definitions = { defineMachine, defineMap },
  options: NodeOptions = {},
): Promise<number> {
  const members: ReturnType<Workload>[] = [];
  for (const name of NAMES) members.push(workload(await nodes.start(name, options), build));
  await Promise.all(members.map(({ call }) => call()));
  const { call } = members.find(({ group }) => !group.isLeader) as ReturnType<Workload>;
  const calls: Promise<unknown>[] = [];
  const stop = trickle(nodes, everyMs, async () => calls.push(call()));
  await nodes.sleep(3_000);
  const timers = await timersPerSecond(nodes);
  stop();
  await Promise.all(calls);
  return timers;
}
