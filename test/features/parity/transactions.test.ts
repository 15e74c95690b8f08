import { deepEqual, equal, rejects } from "node:assert/strict";
import type { Client, On } from "../../../src/client/index.ts";
import { defineMap } from "../../../src/index.ts";
import { Jobs, Log, Mode, Owner, Ranks, resultOf, Stock, Tags } from "../client/setup.ts";
import { outcomeOf, times } from "../queues/setup.ts";
import { openNodeClient, parity, read, type Stage } from "./kit.ts";

// biome-ignore lint/suspicious/noExplicitAny: each read has its own type
type Steps<R> = (on: On) => Generator<unknown, R, any>;

/** A member's callback is synchronous and a client's awaits its reads, so `yield` stands for both. */
function transaction<R>(from: Client, { subject }: Stage, steps: Steps<R>): Promise<R> {
  const run = (on: On): R | Promise<R> => {
    const iterator = steps(on);
    const advance = (input?: unknown): R | Promise<R> => {
      const { done, value } = iterator.next(input);
      if (done) return value;
      return subject === "client" ? Promise.resolve(value).then(advance) : advance(value);
    };
    return advance();
  };
  return resultOf(from.transaction(run));
}

const Lengths = defineMap<string, number, string>("lengths", {
  schema: { "~standard": { version: 1, vendor: "test", validate: (text) => ({ value: String(text).length }) } },
});

function onNode(title: string, play: Parameters<typeof parity>[1]): void {
  parity(title, play, [Lengths], openNodeClient);
}

function everywhere(title: string, play: Parameters<typeof parity>[1]): void {
  onNode(title, play);
  parity(`${title}, also outside Node`, play);
}

everywhere("five buyers that read with a plain call get one item", async (from, stage) => {
  const [stock, tags, mode] = [from.collection(Stock), from.collection(Tags), from.collection(Mode)];
  const [owner, ranks, jobs] = [from.collection(Owner), from.collection(Ranks), from.collection(Jobs)];
  await Promise.all([stock.set("get", 1), stock.set("entry", 1), tags.add("left"), mode.set("open")]);
  await ranks.set({ key: "left", value: "", priority: 1 });
  const ways: Record<string, [look: () => unknown, isLeft: boolean, buy: (on: On) => void]> = {
    get: [() => stock.get("get"), true, (on) => on(stock).set("get", 0)],
    entry: [() => stock.entry("entry"), true, (on) => on(stock).delete("entry")],
    has: [() => stock.has("has"), false, (on) => on(stock).set("has", 0)],
    "in a set": [() => tags.has("left"), true, (on) => on(tags).delete("left")],
    "not in a set": [() => tags.has("sold"), false, (on) => on(tags).add("sold")],
    cell: [() => mode.get(), true, (on) => on(mode).delete()],
    once: [() => owner.get(), false, (on) => on(owner).set("me")],
    ranks: [() => ranks.get("left"), true, (on) => on(ranks).delete("left")],
    jobs: [() => jobs.get("one"), false, (on) => on(jobs).add("job", { id: "one" })],
  };
  for (const [way, [look, isLeft, buy]] of Object.entries(ways)) {
    const buyers = times(5, () =>
      transaction(from, stage, function* (on) {
        if (Boolean(yield look()) !== isLeft) return false;
        buy(on);
        return true;
      }),
    );
    equal((await Promise.all(buyers)).filter(Boolean).length, 1, way);
  }
});

everywhere("a later read counts too, even if its key is not written", async (from, stage) => {
  const [stock, log] = [from.collection(Stock), from.collection(Log)];
  await Promise.all([stock.set("ada", 1), stock.set("bob", 1)]);
  const leave = (name: string, other: string) =>
    transaction(from, stage, function* (on) {
      yield Promise.all([stock.get(name)]);
      if ((yield stock.get(other)) === 0) return;
      on(stock).set(name, 0);
      on(log).push(name);
    });
  await Promise.all([leave("ada", "bob"), leave("bob", "ada")]);
  equal(await read(log.length), 1);
});

everywhere("a client rejects a read of many keys, which it cannot check", async (from, stage) => {
  const stock = from.collection(Stock);
  const counted = transaction(from, stage, function* () {
    return `${yield stage.subject === "client" ? stock.size() : stock.size}`;
  });
  equal(await outcomeOf(counted), stage.subject === "client" ? "bad-option" : "0");
});

onNode("a transaction reads its own writes, as the group will store them", async (from, stage) => {
  const [stock, tags, mode] = [from.collection(Stock), from.collection(Tags), from.collection(Mode)];
  const lengths = from.collection(Lengths);
  void stock.set("tea", 5);
  void stock.set("milk", 1);
  const seen = await transaction(from, stage, function* (on) {
    on(stock).set("tea", (yield stock.get("tea")) - 2);
    on(stock).set("tea", (yield stock.get("tea")) + 2);
    on(stock).increment("milk", 10);
    on(tags).add("new");
    on(mode).set("on", { ttlMs: 60_000 });
    on(lengths).set("word", "four");
    const values = [yield stock.get("tea"), (yield stock.entry("milk")).value, yield tags.has("new")];
    on(tags).clear();
    on(stock).delete("milk");
    return [...values, yield tags.has("new"), yield stock.has("milk"), yield mode.get(), yield lengths.get("word")];
  });
  deepEqual(seen, [5, 11, true, false, false, "on", 4]);
  deepEqual([...(await stock.entries())], [["tea", 5]]);
});

onNode("a transaction that throws or fails validation writes nothing", async (from, stage) => {
  const [stock, log] = [from.collection(Stock), from.collection(Log)];
  const attempt = (end: (on: On) => void) =>
    transaction(from, stage, function* (on) {
      on(log).push("written");
      on(stock).set("tea", 1);
      equal(yield stock.get("tea"), 1);
      end(on);
    });
  await rejects(
    attempt(() => equal(1, 2, "sold out")),
    /sold out/,
  );
  await rejects(
    attempt((on) => on(stock).set("milk", 1, { ttlMs: -1 })),
    { code: "bad-option" },
  );
  await rejects(
    attempt((on) => on(stock).delete("milk", { ifPosition: 1 })),
    { code: "condition-failed" },
  );
  deepEqual([await read(log.length), await read(stock.size)], [0, 0]);
});

parity("a transaction and an update follow the unawaited writes before them", async (from, { subject }) => {
  const stock = from.collection(Stock);
  await stock.set("milk", 9);
  void stock.set("tea", 1);
  const found = from.transaction((on) => (subject === "client" ? on(stock) : stock).get("tea"));
  void stock.delete("milk");
  const updated = stock.update("milk", () => 2, { ifPosition: 0 });
  deepEqual(await Promise.all([found, updated].map(resultOf)), [1, 2]);
});

parity("a condition may follow a write to its key only on a member", async (from, { subject }) => {
  const stock = from.collection(Stock);
  const written = from.transaction((on) => {
    on(stock).delete("tea");
    on(stock).set("tea", 1, { ifPosition: 0 });
    return "done";
  });
  equal(await outcomeOf(resultOf(written)), subject === "client" ? "bad-option" : "done");
});
