import { deepEqual, equal, ok } from "node:assert/strict";
import { definePriorityQueue, type PriorityQueue } from "../../../src/collections/index.ts";
import { MosaikError } from "../../../src/env/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf, three } from "./members.ts";

interface Player {
  readonly country: string;
}
const Scores = definePriorityQueue<string, Player>("scores", { capacity: 3 });
const UK = { country: "uk" };

scenario("a priority queue keeps the highest, in order", async (nodes) => {
  const [ada, bob] = (await three(nodes)).map((group) => group.collection(Scores)) as PriorityQueue<string, Player>[];
  if (ada === undefined || bob === undefined) throw new Error("no members");
  const keys = (items: Iterable<{ readonly key: string }>): string[] => Array.from(items, ({ key }) => key);
  for (const [key, priority] of [
    ["a", 5],
    ["b", 1],
    ["c", 5],
  ] as const) {
    equal((await ada.set({ key, priority, value: UK })).result, undefined);
  }
  deepEqual((await bob.set({ key: "d", priority: 3, value: UK })).result, { key: "b", priority: 1, value: UK });
  deepEqual((await bob.set({ key: "e", priority: 2, value: UK })).result, { key: "e", priority: 2, value: UK });
  deepEqual(
    [keys(bob), keys(bob.range({ descending: true }))],
    [
      ["d", "a", "c"],
      ["c", "a", "d"],
    ],
  );
  deepEqual([keys(bob.range({ from: 5 })), keys(bob.range({ below: 5 }))], [["a", "c"], ["d"]]);
  deepEqual(
    [bob.min()?.key, bob.max()?.key, bob.size, bob.get("a"), bob.get("x")],
    ["d", "c", 3, { key: "a", priority: 5, value: UK }, undefined],
  );

  const { position, result } = await bob.update("d", { priority: 9 });
  equal(result, true);
  equal((await bob.update("x", { priority: 9 })).result, false);
  equal((await bob.set({ key: "d", priority: 1, value: UK }, { ifPosition: position - 1 })).result, false);
  equal((await bob.update("d", { value: { country: "fr" } }, { ifPosition: position })).result, true);
  deepEqual((await bob.takeMax()).result, { key: "d", priority: 9, value: { country: "fr" } });
  equal((await bob.deleteRange({ from: 5, below: 5.5 })).result, 2);
  deepEqual([bob.size, (await bob.takeMin()).result, (await bob.delete("a")).result], [0, undefined, false]);
});

scenario(
  "`takeMin` and `takeMax` return the right items even if the member catches up from a snapshot meanwhile",
  async (nodes) => {
    const groups = await three(nodes);
    const names = ["ada", "bob", "cyd"];
    const away = groups.findIndex((group) => !group.isLeader);
    const [name, others] = [names[away] as string, names.filter((_, at) => at !== away)];
    const Work = definePriorityQueue<bigint, string>("work");
    const own = groups[away]?.collection(Work) as PriorityQueue<bigint, string>;
    const other = groups.find((group) => group.isLeader)?.collection(Work) as PriorityQueue<bigint, string>;
    for (const key of [1n, 2n, 3n]) await own.set({ key, priority: Number(key), value: `job ${key}` });
    // It still sends, and hears nothing.
    nodes.deafen([name], others);
    const options = { timeoutMs: 60_000 };
    const taking = Promise.all([own.takeMax(options), own.takeMin(options)]);
    const doubtful = await nodes.within(
      5_000,
      own.takeMin({ timeoutMs: 1_000 }).catch((error: unknown) => error),
    );
    ok(MosaikError.is(doubtful, "outcome-unknown"));
    await nodes.within(
      5_000,
      nodes.until(() => other.size === 0),
    );
    nodes.cut([name], others);
    for (let at = 0; at < 80; at++) await other.set({ key: 9n, priority: at, value: "other" });
    // The connections must be given up first. Otherwise messages under way would still arrive.
    await nodes.sleep(12_000);
    nodes.heal();
    const taken = await nodes.within(30_000, taking);
    deepEqual(
      taken.map(({ result }) => result),
      [
        { key: 3n, priority: 3, value: "job 3" },
        { key: 1n, priority: 1, value: "job 1" },
      ],
    );
    const outcome = await groups[away]?.outcomeOf(doubtful.details.receipt);
    deepEqual(outcome?.result, { key: 2n, priority: 2, value: "job 2" });
    equal(snapshotsOf(nodes, name), 1);
  },
);

scenario("a transaction depends on the keys that it reads, and sees what it wrote", async (nodes) => {
  const groups = await three(nodes);
  const Points = definePriorityQueue<string, number>("points");
  const win = async (at: number): Promise<void> => {
    const points = groups[at]?.collection(Points) as PriorityQueue<string, number>;
    for (let count = 0; count < 10; count++) {
      await groups[at]?.transaction((on) => {
        const { priority = 0, value = 0 } = points.get("all") ?? {};
        on(points).set({ key: "all", priority: priority + 2, value });
        on(points).set({ key: "all", priority: (points.get("all")?.priority ?? 0) - 1, value: value + 1 });
      });
      await points.set({ key: `${at}`, priority: count, value: 0 });
    }
  };
  await nodes.within(60_000, Promise.all([0, 1, 2].map(win)));
  await groups[0].sync();
  deepEqual(groups[0].collection(Points).get("all"), { key: "all", priority: 30, value: 30 });
  equal(groups[0].collection(Points).size, 4);
});
