// Applying the events of a priority queue's `watch` in order yields the queue, including the order of equal priorities.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { defineMap, definePriorityQueue, type PriorityQueue, type Ranked } from "../../../src/collections/index.ts";
import { LIMITS } from "../../../src/env/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf, three } from "./members.ts";

const Scores = definePriorityQueue<string, string>("scores", { capacity: 3 });
type Changes = ReturnType<PriorityQueue<string, string>["watch"]>;

/** An application's copy of a queue, and a short description of each event that built it. */
function mirror(changes: Changes): { items: Ranked<string, string>[]; events: string[] } {
  const copy = { items: [] as Ranked<string, string>[], events: [] as string[] };
  void (async () => {
    for await (const change of changes) {
      copy.events.push(change.type === "reset" ? "reset" : `${change.type} ${change.key} ${change.priority}`);
      if (change.type === "reset") {
        copy.items = [];
        continue;
      }
      const { type, key, value, priority } = change;
      const at = copy.items.findIndex((item) => item.key === key);
      const keepsPlace = type === "set" && copy.items[at]?.priority === priority;
      if (at >= 0) copy.items.splice(at, 1);
      if (type === "set") copy.items.splice(keepsPlace ? at : copy.items.length, 0, { key, value, priority });
      copy.items.sort((a, b) => a.priority - b.priority);
    }
  })();
  return copy;
}

scenario("a watcher of a priority queue sees every write and eviction", async (nodes) => {
  const [ada, bob] = await three(nodes);
  const [scores, watched] = [ada.collection(Scores), bob.collection(Scores)];
  await watched.set({ key: "a", priority: 5, value: "" });
  await watched.set({ key: "b", priority: 1, value: "" });
  const changes = watched.watch({ initial: true });
  const onlyB = mirror(watched.watch({ where: (key) => key === "b" }));
  const broken = watched.watch({ initial: true, where: () => JSON.parse("{") });
  await scores.set({ key: "c", priority: 5, value: "" });
  await scores.set({ key: "d", priority: 3, value: "" });
  await scores.set({ key: "e", priority: 2, value: "" });
  await scores.update("d", { priority: 5 });
  await scores.update("a", { value: "new" });
  const all = mirror(changes);
  await nodes.sleep(1_000);
  deepEqual(all.items, [...scores]);
  await scores.takeMax();
  await scores.delete("a");
  await scores.deleteRange({});
  await nodes.sleep(1_000);
  equal(
    all.events.join(", "),
    "set b 1, set a 5, set c 5, set d 3, delete b 1, set e 2, delete e 2, set d 5, set a 5, delete d 5, delete a 5, delete c 5",
  );
  deepEqual(onlyB.events, ["delete b 1"]);
  await rejects(broken[Symbol.asyncIterator]().next(), SyntaxError);
});

scenario("a watcher of a priority queue starts over after a snapshot", async (nodes) => {
  const groups = await three(nodes);
  const names = ["ada", "bob", "cyd"];
  const away = groups.findIndex((group) => !group.isLeader);
  const name = names[away] as string;
  const scores = groups.find((group) => group.isLeader)?.collection(Scores) as PriorityQueue<string, string>;
  const copy = mirror(groups[away]?.collection(Scores).watch() as Changes);
  for (const key of ["gone", "a", "b"]) await scores.set({ key, priority: 5, value: "" });
  await nodes.sleep(1_000);
  nodes.cut([name], names.toSpliced(away, 1));
  await scores.delete("gone");
  // `a` ends with the same priority, but behind `b`.
  for (let priority = 50; priority >= 5; priority--) await scores.update("a", { priority });
  await nodes.sleep(12_000);
  nodes.heal();
  await nodes.within(
    30_000,
    nodes.until(() => snapshotsOf(nodes, name) > 0),
  );
  await scores.set({ key: "c", priority: 5, value: "" });
  await nodes.sleep(1_000);
  ok(copy.events.includes("reset"));
  deepEqual(copy.items, [...scores]);
});

scenario(
  "a watcher of a priority queue that is too far behind starts over",
  async (nodes) => {
    const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
    await group.when.online();
    const scores = group.collection(Scores);
    const changes = scores.watch();
    const value = "x".repeat(LIMITS.watchBytesMax / 64);
    await scores.set({ key: "a", priority: 0, value });
    await scores.set({ key: "b", priority: 0, value: "" });
    // Every change of `a` counts with its value, so the 64th exceeds the limit, in the middle of a command.
    for (let priority = 2; priority < 64; priority++) await scores.update("a", { priority });
    await group.transaction((on) => {
      on(scores).delete("a");
      on(scores).set({ key: "c", priority: 1, value: "" });
    });
    await scores.update("b", { priority: 1 });
    const copy = mirror(changes);
    await nodes.sleep(100);
    deepEqual(copy.events, ["reset", "set b 0", "set c 1", "set b 1"]);
  },
  [1],
);

scenario("`watch` rejects options of the wrong type, except those that maps have always ignored", async (nodes) => {
  const [ada] = await three(nodes);
  const [scores, map] = [ada.collection(Scores), ada.collection(defineMap<string, string>("map"))];
  throws(() => scores.watch({ initial: "yes" as never }), { details: { option: "initial" } });
  throws(() => scores.watch({ where: 1 as never }), { details: { option: "where" } });
  map.watch({ initial: "yes" as never, where: 1 as never });
});
