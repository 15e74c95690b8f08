import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import {
  type CollectionGroup,
  defineCell,
  defineLocks,
  defineMap,
  defineOnce,
  defineSet,
  type MapChange,
  MosaikError,
  type Subscription,
} from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";

const Users = defineMap<string, { nick: string }>("users");
const Counts = defineMap<string, number>("counts");

async function groupsOf(nodes: Nodes, names: readonly string[]): Promise<CollectionGroup[]> {
  const groups: CollectionGroup[] = [];
  for (const name of names) {
    const network = await nodes.start(name);
    groups.push(network.collections.join("shop", { expect: names.length }));
  }
  await Promise.all(groups.map((group) => group.when.online()));
  return groups;
}

async function take<T>(events: Subscription<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const event of events) if (taken.push(event) === count) break;
  return taken;
}

scenario("what one member writes, the others read once they have reached its position", async (nodes) => {
  const [a, b] = (await groupsOf(nodes, ["ada", "bob", "cyd"])) as [CollectionGroup, CollectionGroup];
  const [mine, theirs] = [a.collection(Users), b.collection(Users)];
  const { position, result } = await mine.set("x", { nick: "ada" });
  equal(result, true);
  deepEqual(mine.get("x"), { nick: "ada" });
  await b.when.reaches(position);
  deepEqual(theirs.entry("x"), { value: { nick: "ada" }, position, expiresInMs: undefined });
  // The value is a copy.
  (theirs.get("x") as { nick: string }).nick = "other";
  equal(theirs.get("x")?.nick, "ada");
  await mine.delete("x");
  await b.sync();
  deepEqual([theirs.has("x"), theirs.size, [...theirs]], [false, 0, []]);
});

scenario("reads throw `not-ready` until the member has been online", async (nodes) => {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 2 });
  const users = group.collection(Users);
  throws(() => users.get("x"), isCode("not-ready"));
  throws(() => users.size, isCode("not-ready"));
  const other = (await nodes.start("bob")).collections.join("shop", { expect: 2 });
  await group.when.online();
  equal(users.size, 0);
  await other.close();
  await other.close();
  equal(users.size, 0);
});

scenario("conditions, lifetimes and numbers", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada"])) as [CollectionGroup];
  const counts = group.collection(Counts);
  const { position } = await counts.set("a", 1);
  equal((await counts.set("a", 2, { ifPosition: position + 7 })).result, false);
  equal((await counts.set("a", 2, { ifPosition: position })).result, true);
  equal((await counts.set("b", 2, { ifPosition: 0 })).result, true);
  equal((await counts.delete("b", { ifPosition: 1 })).result, false);
  equal((await counts.increment("a", 0.5)).result, 2.5);
  equal((await counts.update("a", (now) => (now ?? 0) * 2)).result, 5);
  await counts.touch("a", { ttlMs: 1_000 });
  await counts.update("a", () => 6);
  ok((counts.entry("a")?.expiresInMs ?? 0) > 900);
  await nodes.within(
    2_000,
    group.when.matches(() => !counts.has("a")),
  );
  equal((await counts.touch("a", { ttlMs: 1_000 })).result, false);
  await counts.set("b", 1, { ttlMs: 1_000 });
  await counts.set("b", 1);
  equal(counts.entry("b")?.expiresInMs, undefined);
  await rejects(counts.set("b", 1, { ttlMs: 0 }), isCode("bad-option"));
  await rejects(counts.set("b", 1, { leaseMs: 10 }), isCode("bad-option"));
  await rejects(group.collection(defineMap("users")).set("b", undefined), isCode("bad-option"));
  await rejects(
    group.collection(defineMap("users")).set("b", () => {}),
    isCode("not-encodable"),
  );
});

scenario("a transaction writes everything or nothing", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada", "bob"])) as [CollectionGroup];
  const [users, counts] = [group.collection(Users), group.collection(Counts)];
  await counts.set("stock", 2);
  const buy = (who: string) =>
    group.transaction((on) => {
      const stock = counts.get("stock") ?? 0;
      if (stock === 0) return false;
      on(counts).set("stock", stock - 1);
      on(users).set(who, { nick: who });
      return counts.get("stock") === stock - 1 && users.size > 0;
    });
  const results = await Promise.all(["a", "b", "c", "d"].map(buy));
  deepEqual(results.map(({ result }) => result).sort(), [false, false, true, true]);
  deepEqual([counts.get("stock"), users.size], [0, 2]);
  const failing = group.transaction((on) => {
    on(users).clear();
    throw new Error("no");
  });
  await rejects(failing, /no/);
  equal(users.size, 2);
  await rejects(
    group.transaction(() => void users.clear()),
    isCode("bad-option"),
  );
});

scenario("a watch starts with the current entries, and emits each change", async (nodes) => {
  const [a, b] = (await groupsOf(nodes, ["ada", "bob"])) as [CollectionGroup, CollectionGroup];
  const users = a.collection(Users);
  const { position } = await users.set("x", { nick: "ada" });
  await b.when.reaches(position);
  const events = b.collection(Users).watch({ initial: true, where: (key) => key !== "hidden" });
  await users.set("hidden", { nick: "eve" });
  await users.set("y", { nick: "bob" }, { ttlMs: 500 });
  const told = (await take(events, 3)) as readonly MapChange<string, { nick: string }>[];
  deepEqual(
    told.map((change) => [change.type, change.key, change.value.nick, "isExpired" in change && change.isExpired]),
    [
      ["set", "x", "ada", false],
      ["set", "y", "bob", false],
      ["delete", "y", "bob", true],
    ],
  );
});

scenario("sets, cells, and values that are set once", async (nodes) => {
  const [a, b] = (await groupsOf(nodes, ["ada", "bob"])) as [CollectionGroup, CollectionGroup];
  const tags = a.collection(defineSet<number>("tags"));
  deepEqual([(await tags.add(1)).result, (await tags.add(1)).result, [...tags]], [true, false, [1]]);
  const theme = b.collection(defineCell<string>("theme"));
  const seen = take(theme.watch(), 3);
  const found = theme.value();
  await a.collection(defineCell<string>("theme")).set("dark");
  equal(await found, "dark");
  await theme.update((now) => `${now}er`);
  deepEqual(await seen, [undefined, "dark", "darker"]);
  const owner = defineOnce<string>("owner");
  const claims = await Promise.all([a.collection(owner).set("a"), b.collection(owner).set("b")]);
  deepEqual(claims.map(({ result }) => result).sort(), [false, true]);
  equal(await a.collection(owner).value(), await b.collection(owner).value());
  throws(() => a.collection(defineMap("tags")), isCode("definition-conflict"));
});

scenario("a view without writes", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada"])) as [CollectionGroup];
  await group.collection(Users).set("x", { nick: "ada" });
  const users = group.collection(Users, { readOnly: true });
  deepEqual([users.size, users.get("x")?.nick, [...users.keys()]], [1, "ada", ["x"]]);
  throws(() => (users as unknown as { set(key: string, value: object): void }).set("x", {}), isCode("bad-option"));
});

scenario("a write keeps the value that it was passed, even if it is queued", async (nodes) => {
  const [a, b] = (await groupsOf(nodes, ["ada", "bob"])) as [CollectionGroup, CollectionGroup];
  const [mine, theirs] = [a.collection(Users), b.collection(Users)];
  const values: string[] = [];
  const changes = take(a.collection(Users).watch(), 60);
  const value = { nick: "" };
  await Promise.all([
    ...Array.from({ length: 20 }, () => mine.update("x", () => ({ nick: "update" }))),
    ...Array.from({ length: 20 }, () => theirs.update("x", () => ({ nick: "update" }))),
    ...Array.from({ length: 20 }, async (_, at) => {
      value.nick = `set ${at}`;
      const written = mine.set("x", value);
      value.nick = "changed later";
      await written;
    }),
  ]);
  for (const change of await changes) if (change.value.nick !== "update") values.push(change.value.nick);
  deepEqual(values.sort(), Array.from({ length: 20 }, (_, at) => `set ${at}`).sort());
});

scenario("a network closes in order while calls wait for their turn", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada", "bob", "cyd"])) as [CollectionGroup];
  const counts = group.collection(Counts);
  const calls = Array.from({ length: 50 }, () => counts.update("a", (now) => (now ?? 0) + 1));
  await Promise.race(calls);
  const outcomes = Promise.allSettled(calls);
  await nodes.within(10_000, nodes.network("ada").close());
  for (const outcome of await outcomes) {
    if (outcome.status === "rejected")
      ok(MosaikError.is(outcome.reason, "closed", "outcome-unknown"), `${outcome.reason}`);
  }
  throws(() => counts.get("a"), isCode("closed"));
});

scenario("`setMany` accepts many entries with long keys and values, and can be aborted", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada"])) as [CollectionGroup];
  const texts = group.collection(defineMap<string, string>("texts"));
  const keys = Array.from({ length: 5_000 }, (_, at) => `${at}${"k".repeat(260)}`);
  await texts.setMany(keys.map((key) => [key, ""] as const));
  await texts.setMany([
    ["short", "v".repeat(250_000)],
    ["long", "v".repeat(900_000)],
  ]);
  equal(texts.size, 5_002);
  const endless = (async function* () {
    yield ["one", "1"] as const;
    await new Promise(() => {});
  })();
  const stop = new AbortController();
  const sending = texts.setMany(endless, { signal: stop.signal });
  stop.abort(new Error("enough"));
  await rejects(sending, /enough/);
});

scenario(
  "a transaction rejects another group's collections, `setMany`, nesting and invalid increments",
  async (nodes) => {
    const network = await nodes.start("ada");
    const [group, other] = ["shop", "other"].map((name) => network.collections.join(name, { expect: 1 })) as [
      CollectionGroup,
      CollectionGroup,
    ];
    await Promise.all([group.when.online(), other.when.online()]);
    const [users, others] = [group.collection(Users), other.collection(Users)];
    await rejects(
      group.transaction((on) => on(others).set("x", { nick: "x" })),
      isCode("bad-option"),
    );
    await rejects(
      group.transaction(() => void users.setMany([["x", { nick: "x" }]])),
      isCode("bad-option"),
    );
    await rejects(
      group.transaction(() => void group.transaction(() => {})),
      /cannot be part of a transaction/,
    );
    // To open a collection is not to look at all of it.
    const before = group.transaction((on) => on(group.collection(Users)).set("mine", { nick: "x" }));
    await Promise.all([users.set("theirs", { nick: "x" }), before]);
    const texts = group.collection(defineMap<string, string>("texts"));
    await texts.set("x", "no number");
    const sum = group.transaction((on) => on(texts as never as typeof counts).increment("x", 1));
    const counts = group.collection(Counts);
    await rejects(sum, isCode("bad-option"));
    deepEqual([users.size, others.size, texts.get("x")], [2, 0, "no number"]);
  },
);

scenario("what a group exported opens as another group", async (nodes) => {
  const [group] = (await groupsOf(nodes, ["ada"])) as [CollectionGroup];
  await group.collection(Users).set("x", { nick: "ada" });
  const exported: Uint8Array[] = [];
  for await (const part of group.export()) exported.push(part);
  const copies = (await nodes.start("bob")).collections;
  const copy = copies.join("copy", { expect: 1, from: exported });
  await copy.when.online();
  const users = copies.join("copy", { expect: 1 }).collection(Users);
  deepEqual([...users], [["x", { nick: "ada" }]]);
  await users.set("y", { nick: "bob" });
  equal(copy.collection(Users).size, 2);
});

scenario("a `definition-conflict` on one lock does not affect other locks", async (nodes) => {
  const [a, b] = (await groupsOf(nodes, ["ada", "bob"])) as [CollectionGroup, CollectionGroup];
  const wrong = a.collection(defineLocks("users"));
  await a.collection(Users).set("x", { nick: "x" });
  await rejects(wrong.tryAcquire("x"), isCode("definition-conflict"));
  const lease = await a.collection(defineLocks("locks")).acquire("x");
  await nodes.sleep(20_000);
  equal(lease.isHeld, true);
  await lease.release();
  ok(await b.collection(defineLocks("locks")).tryAcquire("x"));
});

function isCode(code: string): (error: unknown) => boolean {
  return (error) => MosaikError.is(error) && error.code === code;
}
