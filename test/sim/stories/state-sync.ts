import { isDeepStrictEqual } from "node:util";
import { defineMachine, type Group } from "../../../src/index.ts";
import type { Sim, SimNode } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { story } from "./story.ts";

const NAMES = ["ada", "bob", "cyd"] as const;
const SLOTS = 16;
const ROUNDS = 6;

interface Hooks {
  /** A random number in [0, 1). */
  readonly random: () => number;
  /** Called in the middle of each session. */
  readonly midway: () => void;
}

/** Sums in slots. One session in four is faulty: it throws, or leaves a wrong sum. */
function sumsMachine({ random, midway }: Hooks) {
  return defineMachine("sums", {
    state: (): number[] => Array.from({ length: SLOTS }, () => 0),
    commands: { add: (sums, slot: number) => void sums.splice(slot, 1, (sums[slot] ?? 0) + 1) },
    queries: { all: (sums) => [...sums] },
    snapshot: (sums) => sums,
    restore: (chunks) => [...chunks],
    sync: {
      provider: (sums) => ({ sum: (slot: number) => sums[slot] ?? 0 }),
      async session(sums, { ask }) {
        for (let slot = 0; slot < SLOTS; slot++) {
          sums[slot] = await ask("sum", slot);
          if (slot === SLOTS / 2) midway();
        }
        const draw = random();
        if (draw < 0.05) throw new Error("a faulty session");
        if (draw < 0.25) sums[0] = (sums[0] ?? 0) + 1;
      },
    },
  });
}

/** Partitions or crashes a node for up to ten seconds. */
async function disturb(
  sim: Sim,
  victim: SimNode,
  nodes: readonly SimNode[],
  restart: (node: SimNode) => Promise<void>,
): Promise<void> {
  await sim.sleep(0);
  const others = nodes.filter((node) => node !== victim);
  const isCut = sim.random() < 0.5;
  if (isCut) sim.cut(victim, others);
  else victim.crash();
  await sim.sleep(sim.random() * 10_000);
  if (isCut) sim.heal();
  else await restart(victim);
}

story("members that catch up by a custom sync equal the others, under crashes and partitions", async (sim) => {
  let midway = (): void => {};
  const machine = sumsMachine({ random: () => sim.random(), midway: () => midway() });
  const nodes = [await sim.node(NAMES[0]), await sim.node(NAMES[1]), await sim.node(NAMES[2])];
  const groups = new Map<SimNode, Group<typeof machine>>();
  const join = (node: SimNode): void =>
    void groups.set(
      node,
      node.network.groups.join("sums", { machine, expect: 3, tuning: { snapshotEveryEntries: 8 } }),
    );
  const groupOf = (node: SimNode) => groups.get(node) as Group<typeof machine>;
  const pick = <T>(items: readonly T[]): T => items[Math.floor(sim.random() * items.length)] as T;
  const restart = async (node: SimNode): Promise<void> => {
    await node.restart();
    join(node);
  };
  const syncsOf = ({ network }: SimNode): number =>
    (network.inspect().groups[0] as { snapshots: { synced: number } }).snapshots.synced;
  nodes.forEach(join);
  await Promise.all(nodes.map((node) => groupOf(node).when.online()));
  const expected = machine.state();
  const add = async (node: SimNode): Promise<void> => {
    const slot = Math.floor(sim.random() * SLOTS);
    await groupOf(node).execute({ add: slot }, { timeoutMs: 60_000 });
    machine.commands.add(expected, slot);
  };

  let syncs = 0;
  // Unlucky seeds need more rounds until a sync has succeeded.
  for (let round = 0; round < ROUNDS || (syncs === 0 && round < 5 * ROUNDS); round++) {
    const behind = pick(nodes);
    const others = nodes.filter((node) => node !== behind);
    const isCrash = sim.random() < 0.7;
    const syncsBefore = isCrash ? 0 : syncsOf(behind);
    if (isCrash) behind.crash();
    else sim.cut(behind, others);
    // The connections must time out, or the entries would still arrive over them.
    if (!isCrash) await sim.sleep(9_000);
    for (let i = 0; i < 20; i++) await add(pick(others));

    // In half of the rounds, a member crashes or is partitioned in the middle of the session.
    let disturbance: Promise<void> | undefined;
    const victim = sim.random() < 0.5 ? pick(nodes) : undefined;
    midway = () => {
      if (victim !== undefined) disturbance ??= disturb(sim, victim, nodes, restart);
    };
    if (isCrash) await restart(behind);
    else sim.heal();
    const target = expected.reduce((sum, one) => sum + one);
    const areCaughtUp = (): boolean => nodes.every((node) => groupOf(node).position === target);
    await sim.until(areCaughtUp, { withinMs: 90_000 });
    midway = () => {};
    await disturbance;
    await sim.until(areCaughtUp, { withinMs: 90_000 });

    syncs += Math.max(0, syncsOf(behind) - syncsBefore);
    for (const node of nodes) {
      const { result } = await groupOf(node).query("all", { consistency: "weak" });
      if (!isDeepStrictEqual(result, expected))
        throw new RunViolation("equal-states", `${node.name} has the sums ${result} instead of ${expected}`);
    }
  }
  if (syncs === 0) throw new Error("no member caught up by a custom sync");
});
