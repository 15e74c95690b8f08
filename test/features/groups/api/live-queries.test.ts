import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { MosaikError, Rejection } from "../../../../src/env/index.ts";
import { defineClassMachine, defineMachine, type Positioned } from "../../../../src/groups/index.ts";
import { type Counters, expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

interface Followed<T> {
  readonly results: T[];
  /** `"done"`, or what the loop threw. Undefined while it runs. */
  end?: unknown;
}

function follow<T>(subscription: AsyncIterable<Positioned<T>>): Followed<T> {
  const followed: Followed<T> = { results: [] };
  const read = async (): Promise<void> => {
    for await (const { result } of subscription) followed.results.push(result);
  };
  read().then(
    () => (followed.end = "done"),
    (error) => (followed.end = error),
  );
  return followed;
}

function codeOf({ end }: Followed<unknown>): unknown {
  return MosaikError.is(end) ? end.code : end;
}

/** Returns the leader first. */
async function startThree(nodes: Nodes, tuning = {}) {
  const groups = await nodes.online(NAMES, { expect: 3, tuning });
  const members = groups.map((group, at) => ({ group, name: NAMES[at] as string }));
  type Named = { readonly group: Counters; readonly name: string };
  return members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Named, Named, Named];
}

const Lists = defineMachine("lists", {
  state: () => ({ lists: new Map([["a", [1]]]) }),
  commands: {
    push: ({ lists }, item: number) => void lists.get("a")?.push(item),
    drop: ({ lists }) => void lists.delete("a"),
    crash: ({ lists }) => {
      lists.get("a")?.push(-1);
      throw new Error("a bug");
    },
  },
  queries: {
    list: ({ lists }, name: string) => {
      if (!lists.has(name)) throw new Rejection("not-found");
      return lists.get(name) as number[];
    },
    url: () => new URL("http://shop"),
  },
});

async function startLists(nodes: Nodes) {
  const network = await nodes.start("ada");
  return { network, group: network.groups.join("lists", { machine: Lists, expect: 1 }) };
}

scenario("a subscription yields the current result, and then only changed ones, through a failover", async (nodes) => {
  const [leader, writer, reader] = await startThree(nodes);
  await writer.group.execute({ add: 1 });
  const followed = follow(reader.group.subscribe("value"));
  for (const command of [{ note: "the same value" }, { add: 2 }, { add: 0 }] as const) {
    await nodes.sleep(500);
    await writer.group.execute(command);
  }
  nodes.kill(leader.name);
  await writer.group.execute({ add: 4 });
  await nodes.sleep(30_000);
  deepEqual(followed, { results: [1, 3, 7] });
});

scenario("a slow reader skips to the latest result, and gets none if that is the one it has", async (nodes) => {
  const [group] = (await nodes.online(["ada"])) as [Counters];
  const results = group.subscribe("value")[Symbol.asyncIterator]();
  const addSlowly = async (...amounts: number[]): Promise<void> => {
    for (const add of amounts) await Promise.all([group.execute({ add }), nodes.sleep(100)]);
  };
  deepEqual((await results.next()).value, { position: 0, result: 0 });
  await addSlowly(1, 1, 1);
  deepEqual((await results.next()).value, { position: 3, result: 3 });
  await addSlowly(1, -1);
  const next = results.next();
  await addSlowly(5);
  deepEqual((await next).value, { position: 6, result: 8 });
});

scenario("readers that subscribe during a burst of commands all end at its last result, in order", async (nodes) => {
  const [leader, { group }] = await startThree(nodes);
  const all: Followed<number>[] = [];
  for (let count = 0; count < 40; count++) {
    all.push(follow(group.subscribe("value", { consistency: count % 2 === 0 ? "weak" : "strong" })));
    await leader.group.execute({ add: 1 });
  }
  await nodes.sleep(1_000);
  for (const { results } of all) {
    equal(results.at(-1), 40);
    ok(results.every((value, at) => value > (results[at - 1] ?? -1)));
  }
});

scenario("equal queries run once for a change, and not at all without one or without readers", async (nodes) => {
  const runs: string[] = [];
  class Total {
    #total = 0;
    apply(amount: number): void {
      this.#total += amount;
    }
    query({ name }: { name: string }): number {
      runs.push(name);
      return this.#total;
    }
  }
  const machine = defineClassMachine("total", () => new Total(), { commands: "unnamed" });
  const group = (await nodes.start("ada")).groups.join("total", { machine, expect: 1 });
  const subscriptions = Array.from({ length: 600 }, (_, at) => group.subscribe({ name: at < 599 ? "many" : "one" }));
  const all = subscriptions.map(follow);
  const runsAfter = async (amount?: number): Promise<string[]> => {
    runs.length = 0;
    if (amount !== undefined) await group.execute(amount);
    await nodes.sleep(5_000);
    return runs;
  };
  await runsAfter();
  deepEqual(await runsAfter(2), ["many", "one"]);
  deepEqual(await runsAfter(), []);
  for (const { results } of all) deepEqual(results, [0, 2]);
  await subscriptions.at(-1)?.close();
  deepEqual(await runsAfter(1), ["many"]);
  for (const subscription of subscriptions) await subscription.close();
  deepEqual(await runsAfter(1), []);
});

scenario("each reader gets its own copy, and a later change to the query's object has no effect", async (nodes) => {
  const { group } = await startLists(nodes);
  const query = { list: "a" };
  const [first, second] = [follow(group.subscribe(query)), follow(group.subscribe(query))];
  query.list = "b";
  await nodes.sleep(5_000);
  await group.execute({ push: 2 });
  await nodes.sleep(100);
  first.results[1]?.push(99);
  deepEqual(second.results, [[1], [1, 2]]);
  deepEqual((await group.query({ list: "a" })).result, [1, 2]);
});

scenario("a reader never sees the changes of a command that threw", async (nodes) => {
  const { group } = await startLists(nodes);
  const followed = follow(group.subscribe({ list: "a" }));
  await nodes.sleep(5_000);
  await rejects(group.execute("crash"), { code: "command-failed" });
  await nodes.sleep(30_000);
  await group.execute({ push: 2 });
  await nodes.sleep(100);
  deepEqual(followed, { results: [[1], [1, 2]] });
});

for (const role of ["leader", "follower"]) {
  scenario(`an idle ${role} that is cut off ends its loops after \`timeoutMs\`, except weak ones`, async (nodes) => {
    const members = await startThree(nodes);
    const [{ group, name }, other] = role === "leader" ? members : [members[1], members[0]];
    const [usual, patient, weak] = [{}, { timeoutMs: 120_000 }, { consistency: "weak" } as const].map((options) =>
      follow(group.subscribe("value", options)),
    ) as [Followed<number>, Followed<number>, Followed<number>];
    const slow = group.subscribe("value")[Symbol.asyncIterator]();
    await nodes.sleep(120_000);
    nodes.cut([name], NAMES);
    await nodes.sleep(9_000);
    equal(usual.end, undefined);
    await other.group.execute({ add: 1 });
    await nodes.sleep(9_000);
    equal(codeOf(usual), "group-offline");
    match(String(usual.end), /this member has been offline for 10000 ms: /);
    await rejects(slow.next(), { code: "group-offline" }, "the unread result is no longer current");
    nodes.heal();
    await nodes.sleep(150_000);
    deepEqual([patient, weak], [{ results: [0, 1] }, { results: [0, 1] }]);
  });
}

scenario("a reader follows a member that catches up from a snapshot", async (nodes) => {
  const [leader, { group, name }] = await startThree(nodes, { snapshotEveryEntries: 16 });
  const followed = follow(group.subscribe("value", { timeoutMs: 120_000 }));
  const events = group.watch()[Symbol.asyncIterator]();
  await nodes.sleep(500);
  nodes.cut([name], NAMES);
  await nodes.sleep(20_000);
  for (let count = 0; count < 100; count++) await leader.group.execute({ add: 1 });
  await nodes.sleep(5_000);
  nodes.heal();
  equal((await events.next()).value.type, "reset");
  await nodes.sleep(5_000);
  deepEqual(followed, { results: [0, 100] });
});

scenario("the first result needs a quorum, as a query does", async (nodes) => {
  const [group] = (await nodes.join(["ada"], { expect: 3 })) as [Counters];
  const followed = follow(group.subscribe("value", { timeoutMs: 500 }));
  await nodes.sleep(1_000);
  deepEqual([followed.results, codeOf(followed)], [[], "group-offline"]);
});

scenario("closing a handle or the node ends a loop normally, and an abort with its reason", async (nodes) => {
  const { network, group } = await startLists(nodes);
  const second = network.groups.join("lists", { machine: Lists, expect: 1 });
  const [stop, query] = [new AbortController(), { list: "a" }];
  const all = [second.subscribe(query), group.subscribe(query, { signal: stop.signal }), group.subscribe(query)].map(
    follow,
  );
  await nodes.sleep(5_000);
  all.push(follow(second.subscribe(query)));
  await second.close();
  stop.abort("stopped");
  all.push(follow(group.subscribe(query, { signal: stop.signal })));
  await nodes.sleep(100);
  deepEqual(all.map(codeOf), ["done", "stopped", undefined, "done", "stopped"]);
  throws(() => second.subscribe(query), { code: "closed" });
  await network.close();
  await nodes.sleep(1);
  equal(all[2]?.end, "done");
});

scenario("a loop throws what a query would, and other loops continue", async (nodes) => {
  const { group } = await startLists(nodes);
  throws(() => group.subscribe("lists" as never), /has no query `lists`; did you mean `list`/);
  throws(() => group.subscribe({ list: "a" }, { consistency: "week" as never }), { code: "bad-option" });
  throws(() => group.subscribe({ list: "a" }, { timeoutMs: -1 }), { code: "bad-option" });
  throws(() => group.subscribe({ list: Symbol() as never }), { code: "not-encodable" });
  const all = [group.subscribe({ list: "b" }), group.subscribe("url"), group.subscribe({ list: "a" })];
  const followed = all.map((subscription) => follow<unknown>(subscription));
  await nodes.sleep(5_000);
  deepEqual(followed.map(codeOf), ["query-rejected", "not-encodable", undefined]);
  await group.execute("drop");
  await nodes.sleep(100);
  deepEqual(followed.map(codeOf), ["query-rejected", "not-encodable", "query-rejected"]);
});

scenario("a loop throws when its state machine halts", async (nodes) => {
  const create = () => ({ apply: (): void => JSON.parse("{"), query: (_query: null) => 0 });
  const machine = defineClassMachine("halting", create, { commands: "unnamed", onThrow: "halt" });
  const group = (await nodes.start("ada")).groups.join("halting", { machine, expect: 1 });
  const followed = follow(group.subscribe(null));
  await nodes.sleep(5_000);
  await rejects(group.execute(null), { code: "machine-failed" });
  await nodes.sleep(1);
  deepEqual([followed.results, codeOf(followed)], [[0], "machine-failed"]);
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
});
