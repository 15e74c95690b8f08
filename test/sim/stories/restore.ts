import { equal, match } from "node:assert/strict";
import type { Group } from "../../../src/groups/index.ts";
import type { SimNode } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

const NAMES = ["ada", "bob", "cyd"];

/** What `mosaik backup` wrote of a counter at 5, before all its nodes lost their disks. */
async function backupOf5(sim: StorySim): Promise<Uint8Array> {
  const node = await sim.node("former");
  const group = node.network.groups.join("former", { machine: Counter, expect: 1 });
  for (const add of [2, 3]) await group.execute({ add }, { timeoutMs: 30_000 });
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  node.crash();
  return Buffer.concat(chunks);
}

const join = (node: SimNode, expect: number): Group<typeof Counter> =>
  node.network.groups.join("counter", { machine: Counter, expect });

const problemsOf = (node: SimNode): string =>
  node.network
    .status()
    .problems.map(({ code, message }) => `${code}: ${message}`)
    .join("\n");

function shuffle<T>(sim: StorySim, items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, place: sim.random() }))
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item);
}

/** Checks that the group goes on from the backup, and that a restart of the restored node changes nothing. */
async function assertRestored(
  sim: StorySim,
  restored: SimNode,
  groups: Map<SimNode, Group<typeof Counter>>,
  expect: number,
) {
  const areOnline = (): boolean => [...groups.values()].every(({ state }) => state === "online");
  await sim.until(areOnline, { withinMs: 60_000 });
  for (const group of groups.values()) {
    const { result } = await group.query("value", { timeoutMs: 30_000 });
    if (result !== 5) throw new RunViolation("durability", `the group has ${result}, and its backup 5`);
  }
  const [other] = [...groups].find(([node]) => node !== restored) as [SimNode, Group<typeof Counter>];
  const after = await (groups.get(other) as Group<typeof Counter>).execute({ add: 1 }, { timeoutMs: 30_000 });
  equal(after.result, 6);
  // A restored group counts on from a whole millisecond, in microseconds.
  equal(after.position % 1_000, 1);
  restored.crash();
  await restored.restart();
  const again = join(restored, expect);
  await sim.until(() => again.state === "online", { withinMs: 60_000 });
  equal((await again.query("value", { timeoutMs: 30_000 })).result, 6);
  equal(problemsOf(restored).includes("restore-failed"), false);
}

story("a lost group is restored from its backup once, in any start order and despite crashes", async (sim) => {
  const bytes = await backupOf5(sim);
  const groups = new Map<SimNode, Group<typeof Counter>>();
  let restored: SimNode | undefined;
  for (const name of shuffle(sim, NAMES)) {
    const node = await sim.node(name);
    if (name === "bob") {
      sim.putBackup(node, "counter", bytes);
      restored = node;
    }
    groups.set(node, join(node, 3));
    await sim.sleep(sim.random() < 0.5 ? sim.random() * 100 : sim.random() * 15_000);
  }
  if (restored === undefined) throw new Error("bob is one of them");
  for (let crashes = Math.floor(sim.random() * 4); crashes > 0; crashes--) {
    await sim.sleep(sim.random() * 1_500);
    restored.crash();
    await restored.restart();
    groups.set(restored, join(restored, 3));
  }
  await assertRestored(sim, restored, groups, 3);
});

for (const expect of [1, 2]) {
  story(`a node with a backup that starts first restores its group with \`expect: ${expect}\``, async (sim) => {
    const bytes = await backupOf5(sim);
    const [first, ...others] = shuffle(sim, NAMES) as [string, ...string[]];
    // A single initial member waits until its bootstrap addresses answer, and the previous node never does.
    const restored = await sim.node(first, expect === 1 ? { bootstrap: [] } : {});
    sim.putBackup(restored, "counter", bytes);
    const groups = new Map([[restored, join(restored, expect)]]);
    for (const name of others) {
      await sim.sleep(500 + sim.random() * 3_000);
      const node = await sim.node(name);
      groups.set(node, join(node, expect));
    }
    await assertRestored(sim, restored, groups, expect);
  });
}

story("no node forms the group while its backup cannot be restored, and all nodes report why", async (sim) => {
  const bytes = await backupOf5(sim);
  const ada = await sim.node("ada");
  sim.putBackup(ada, "counter", bytes.subarray(0, -1));
  const groups = new Map([[ada, join(ada, 2)]]);
  for (const name of shuffle(sim, ["bob", "cyd"])) {
    const node = await sim.node(name);
    groups.set(node, join(node, 2));
    await sim.sleep(sim.random() * 5_000);
  }
  await sim.sleep(20_000);
  for (const [node, group] of groups) {
    if (group.state === "online") throw new RunViolation("durability", `${node.name} began without the backup`);
    match(
      problemsOf(node),
      node === ada ? /restore-failed: .* damaged or truncated/ : /waiting: .*is waiting for .* backup/,
    );
  }
  // Somebody puts the right one there.
  sim.putBackup(ada, "counter", bytes);
  await assertRestored(sim, ada, groups, 2);
});

story("a backup is not restored if its group already exists, and its node reports that", async (sim) => {
  const bytes = await backupOf5(sim);
  const { ada } = await sim.group(Counter, ["ada", "bob"]);
  await ada.group.execute({ add: 7 }, { timeoutMs: 30_000 });
  const cyd = await sim.node("cyd");
  sim.putBackup(cyd, "counter", bytes);
  let group = join(cyd, 2);
  await sim.until(() => group.state === "online", { withinMs: 60_000 });
  equal((await group.query("value", { timeoutMs: 30_000 })).result, 7);
  match(problemsOf(cyd), /restore-failed: group `counter` already existed.*counter\.refused/);

  // It is not tried again, even if the node loses its store.
  cyd.crash();
  await cyd.restart();
  group = join(cyd, 2);
  await sim.until(() => group.state === "online", { withinMs: 60_000 });
  equal((await group.query("value", { timeoutMs: 30_000 })).result, 7);
  equal(problemsOf(cyd).includes("restore-failed"), false);
});
