import { deepEqual, equal, rejects } from "node:assert/strict";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";

scenario(
  "an in-memory group forms again after a full restart, even if its observer never met most of the voters",
  async (nodes) => {
    const names = Array.from({ length: 10 }, (_, i) => `member ${i}`);
    const [before] = (await nodes.online(names.slice(0, 5))) as [Counters];
    await nodes.online(names.slice(5), { expect: 5 });
    await before.execute({ add: 1 });
    const [observer] = (await nodes.online(["observer"], { leadership: "observer" })) as [Counters];
    for (const name of names) nodes.kill(name);
    nodes.invariants.onExtinct();
    // The first new member has the time to follow the observer's dead incarnation.
    const [after] = (await nodes.join(names.slice(0, 1), { expect: 5 })) as [Counters];
    await nodes.sleep(3_000);
    await nodes.join(names.slice(1, 5), { expect: 5 });
    await after.execute({ add: 7 }, { timeoutMs: 60_000 });
    await nodes.within(
      60_000,
      nodes.until(() => observer.state === "online"),
    );
    deepEqual(await observer.query("value"), { position: 1, result: 7 });
  },
  [1, 2, 3],
);

/** Starts an in-memory group with an observer, and then cuts the power of its voters, whose addresses become unresponsive. */
async function observerOfSilentVoters(nodes: Nodes, names: readonly string[]) {
  const [before] = (await nodes.online(names)) as [Counters];
  await before.execute({ add: 1 });
  const [observer] = (await nodes.online(["observer"], { leadership: "observer" })) as [Counters];
  const reset = (async () => {
    for await (const change of observer.watch()) if (change.type === "reset" && change.position === 0) return;
  })();
  for (const name of names) nodes.kill(name, { silent: true });
  nodes.invariants.onExtinct();
  return { observer, reset };
}

scenario(
  "an in-memory group forms again at its old addresses after discovery has dropped its unresponsive voters",
  async (nodes) => {
    const names = ["ada", "bob", "cyd"];
    const { observer, reset } = await observerOfSilentVoters(nodes, names);
    await nodes.sleep(120_000);
    const [after] = (await nodes.join(names.slice(0, 1), { expect: 3 })) as [Counters];
    await nodes.sleep(3_000);
    await nodes.join(names.slice(1), { expect: 3 });
    await after.execute({ add: 7 }, { timeoutMs: 60_000 });
    await nodes.within(60_000, Promise.all([reset, observer.when.online()]));
    deepEqual(await observer.query("value"), { position: 1, result: 7 });
  },
  [1, 2, 3],
);

scenario(
  "if the voters of an in-memory group stay unresponsive, new members and the observer report what to do",
  async (nodes) => {
    const { observer } = await observerOfSilentVoters(nodes, ["ada", "bob", "cyd"]);
    await nodes.sleep(5_000);
    const [after] = (await nodes.join(["dan", "eve", "fay"])) as [Counters];
    await nodes.sleep(60_000);
    for (const name of ["observer", "dan"])
      await expectProblem(nodes, name, "no-quorum", /have exited, stop all observers/);
    await observer.close();
    // The new members give up their stores after 10 s, and then wait 30 s for the silent voters.
    await after.execute({ add: 7 }, { timeoutMs: 60_000 });
    const again = nodes.network("observer").groups.join("counter", { leadership: "observer", machine: Counter });
    deepEqual(await again.query("value"), { position: 1, result: 7 });
  },
  [1, 2, 3],
);

scenario(
  "new members that are partitioned from a live group together with its observer form no second group",
  async (nodes) => {
    const [names, added] = [
      ["ada", "bob", "cyd"],
      ["dan", "eve", "fay"],
    ] as const;
    const [ada] = (await nodes.online(names)) as [Counters];
    const [observer] = (await nodes.online(["observer"], { leadership: "observer" })) as [Counters];
    for (const name of added) await nodes.start(name);
    nodes.cut(names, ["observer", ...added]);
    await nodes.sleep(5_000);
    const groups = added.map((name) => nodes.network(name).groups.join("counter", { expect: 3, machine: Counter }));
    await ada.execute({ add: 1 });
    await rejects((groups[0] as Counters).execute({ add: 7 }, { timeoutMs: 90_000 }), { outcome: "not-applied" });
    nodes.heal();
    for (const group of [observer, ...groups]) equal((await group.query("value", { timeoutMs: 60_000 })).result, 1);
  },
  [1, 2, 3],
);
