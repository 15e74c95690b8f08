import { deepEqual, equal, ok } from "node:assert/strict";
import {
  type CollectionGroup,
  defineList,
  type ListChange,
  type ReplicatedList,
} from "../../../src/collections/index.ts";
import { MosaikError, type Subscription } from "../../../src/env/index.ts";
import type { Reset } from "../../../src/groups/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { join, snapshotsOf, three } from "./members.ts";

const Messages = defineList<string>("messages");

async function take<V>(changes: Subscription<ListChange<V> | Reset>, count: number): Promise<unknown[]> {
  const taken: unknown[] = [];
  for await (const change of changes) {
    taken.push(change.type === "insert" ? change.value : change.type);
    if (taken.length === count) break;
  }
  return taken;
}

scenario("a list does on all nodes what an array does", async (nodes) => {
  const [ada, bob] = (await three(nodes)).map((group) => group.collection(Messages)) as ReplicatedList<string>[];
  if (ada === undefined || bob === undefined) throw new Error("no members");
  equal((await ada.push("a")).result, 1);
  equal((await bob.pushMany(["b", "c", "d", "e"])).result, 5);
  deepEqual([...bob], ["a", "b", "c", "d", "e"]);
  deepEqual([bob.length, bob.at(0), bob.at(-1), bob.at(5), bob.at(-6)], [5, "a", "e", undefined, undefined]);
  const { result, position } = await bob.splice(-3, 1, ["x", "y"]);
  deepEqual([result, [...bob]], [["c"], ["a", "b", "x", "y", "d", "e"]]);
  equal(bob.changedAt, position);
  equal((await bob.splice(0, 1, ["z"], { ifPosition: position - 1 })).result, false);
  deepEqual((await bob.splice(0, 1, ["z"], { ifPosition: position })).result, ["a"]);
  deepEqual([(await bob.pop()).result, (await bob.shift()).result], ["e", "z"]);
  equal((await bob.splice(1, Number.POSITIVE_INFINITY)).result.length, 3);
  deepEqual([(await bob.pop()).result, (await bob.pop()).result, bob.length, bob.changedAt], ["b", undefined, 0, 0]);
});

scenario(
  "`pop` and `shift` return the right items even if the member catches up from a snapshot meanwhile",
  async (nodes) => {
    const groups = await three(nodes);
    const names = ["ada", "bob", "cyd"];
    const away = groups.findIndex((group) => !group.isLeader);
    const [name, others] = [names[away] as string, names.filter((_, at) => at !== away)];
    const list = groups[away]?.collection(Messages) as ReplicatedList<string>;
    const other = groups.find((group) => group.isLeader)?.collection(Messages) as ReplicatedList<string>;
    await list.pushMany(["a", "b", "c"]);
    // It still sends, and hears nothing.
    nodes.deafen([name], others);
    const options = { timeoutMs: 60_000 };
    const taking = Promise.all([list.pop(options), list.shift(options)]);
    const unknown = await nodes.within(
      5_000,
      list.pop({ timeoutMs: 1_000 }).catch((error: unknown) => error),
    );
    ok(MosaikError.is(unknown, "outcome-unknown"));
    await nodes.within(
      5_000,
      nodes.until(() => other.length === 0),
    );
    nodes.cut([name], others);
    for (let at = 0; at < 80; at++) await other.push(`${at}`);
    // The connections must be given up first. Otherwise messages under way would still arrive.
    await nodes.sleep(12_000);
    nodes.heal();
    const taken = await nodes.within(30_000, taking);
    deepEqual(
      taken.map(({ result }) => result),
      ["c", "a"],
    );
    equal((await groups[away]?.outcomeOf(unknown.details.receipt))?.result, "b");
    equal(snapshotsOf(nodes, name), 1);
  },
);

scenario("members with different `maxLength` values hold the same list, even after restarts", async (nodes) => {
  const names = ["ada", "bob", "cyd"];
  const disks = names.map((name) => new SimDisk(name, nodes.world.random.fork(`disk/${name}`)));
  const lists = [8, 20, 12].map((maxLength) => defineList<number>("log", { maxLength }));
  const groups: CollectionGroup[] = [];
  for (const [at, name] of names.entries()) groups.push(await join(nodes, name, disks[at]));
  const expected: number[] = [];
  let next = 0;
  let position = 0;
  for (let round = 0; round < 3; round++) {
    await Promise.all(groups.map((group) => nodes.within(30_000, group.when.online())));
    for (const [at, maxLength] of [8, 20, 12].entries()) {
      const list = (groups[at] as CollectionGroup).collection(lists[at] as (typeof lists)[number]);
      for (let count = 0; count < 15; count++) {
        ({ position } = await list.push(next));
        expected.push(next++);
        expected.splice(0, Math.max(0, expected.length - maxLength));
      }
    }
    // One after the other is killed, so the group goes on meanwhile.
    nodes.kill(names[round] as string);
    groups[round] = await join(nodes, names[round] as string, disks[round]);
  }
  // Exports name their position, and the members still write after the last restart.
  await nodes.sleep(5_000);
  const exports = groups.map(async (group) => {
    await nodes.within(30_000, group.when.reaches(position));
    const bytes: Uint8Array[] = [];
    for await (const piece of group.export()) bytes.push(piece);
    // The header has the time of the export, and the final hash covers the header.
    const whole = Buffer.concat(bytes);
    ok(whole.includes("log"));
    return whole.subarray(whole.indexOf("log"), -32).toString("hex");
  });
  const [first, ...others] = await Promise.all(exports);
  for (const bytes of others) equal(bytes, first);
  for (const group of groups) deepEqual([...group.collection(lists[0] as (typeof lists)[number])], expected);
});

scenario("`watch({ since })` resumes with the unread items, after a `reset` if some were evicted", async (nodes) => {
  const [ada, bob] = await three(nodes);
  const Log = defineList<number>("log", { maxLength: 10 });
  const [log, read] = [ada.collection(Log), bob.collection(Log)];
  const changes = read.watch();
  const { position } = await log.push(1);
  deepEqual(await take(changes, 1), [1]);
  await log.pushMany([2, 3, 4]);
  await bob.sync();
  deepEqual(await take(read.watch({ since: position }), 3), [2, 3, 4]);
  await log.pushMany(Array.from({ length: 10 }, (_, at) => 5 + at));
  await bob.sync();
  deepEqual(await take(read.watch({ since: position }), 11), ["reset", 5, 6, 7, 8, 9, 10, 11, 12, 13, 14]);
});

scenario("a transaction sees what it pushed, and runs again if others changed the list", async (nodes) => {
  const groups = await three(nodes);
  const Numbers = defineList<number>("numbers");
  const COUNT = 10;
  const count = async (group: CollectionGroup): Promise<void> => {
    const list = group.collection(Numbers);
    for (let at = 0; at < COUNT; at++) {
      const { result } = await group.transaction((on) => {
        const { length } = list;
        on(list).push(length);
        on(list).splice(length, 0, [-1]);
        on(list).splice(-2, 1);
        return [length, list.length, list.at(-1)];
      });
      const [length = 0] = result;
      deepEqual(result, [length, length + 1, length]);
    }
  };
  await nodes.within(60_000, Promise.all(groups.map(count)));
  await groups[0].sync();
  const all = Array.from({ length: 3 * COUNT }, (_, at) => at);
  deepEqual([...groups[0].collection(Numbers)], all);
});
