import { deepEqual, doesNotReject, equal, match, ok, rejects } from "node:assert/strict";
import {
  type CollectionGroup,
  defineList,
  defineLocks,
  defineMap,
  defineQueue,
} from "../../../src/collections/index.ts";
import { LIMITS, type MosaikError } from "../../../src/env/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { three } from "./members.ts";

const Counts = defineMap<number | string, number>("counts");
const Texts = defineMap<number, string>("texts");
const Locks = defineLocks("locks");

async function alone(nodes: Nodes): Promise<CollectionGroup> {
  const group = (await nodes.start("ada")).collections.join("g", { expect: 1 });
  await group.collection(Counts).clear();
  return group;
}

scenario("10,000 writes of any kind wait for room, and apply in order", async (nodes) => {
  const group = await alone(nodes);
  const [counts, list] = [group.collection(Counts), group.collection(defineList<number>("list"))];
  const jobs = group.collection(defineQueue<number>("jobs"));
  const ways = [
    (at: number) => counts.set(at, at),
    (at: number) => list.push(at),
    (at: number) => jobs.add(at),
    (at: number) => counts.update(at, () => at),
    (at: number) => group.transaction((on) => void on(counts).set(at, counts.get(at) ?? at)),
  ];
  const calls = Array.from({ length: 10_000 }, (_, at) => ways[at % ways.length]?.(at));
  await doesNotReject(Promise.all(calls));
  const written = await Promise.all(calls);
  ok(written.every((one, at) => at === 0 || (one?.position ?? 0) > (written[at - 1]?.position ?? 0)));
  deepEqual([counts.size, list.length, jobs.counts.waiting], [6_000, 2_000, 2_000]);
});

scenario("many updates of one key take one command each", async (nodes) => {
  const counts = (await alone(nodes)).collection(Counts);
  const written = await Promise.all(Array.from({ length: 200 }, () => counts.update("k", (count = 0) => count + 1)));
  deepEqual([counts.get("k"), (written[199]?.position ?? 0) - (written[0]?.position ?? 0)], [200, 199]);
});

scenario("a full queue, a timeout and an abort leave a write unapplied, and free its bytes", async (nodes) => {
  const groups = await three(nodes);
  const at = groups.findIndex((group) => !group.isLeader);
  const [group, names] = [groups[at] as CollectionGroup, ["ada", "bob", "cyd"]];
  const [counts, texts] = [group.collection(Counts), group.collection(Texts)];
  nodes.cut(names.splice(at, 1), names);
  // The second update would conflict with the first, so it waits, and so do the later writes to its key.
  const first = Promise.all([1, 2].map(() => texts.update(0, () => "first", { timeoutMs: 60_000 })));
  const text = "x".repeat(1_000_000);
  const fitting = Math.ceil(LIMITS.waitingWritesBytesMax / (text.length + 1_100));
  const waiting = Array.from({ length: fitting }, () => texts.set(0, text, { timeoutMs: 500 }));
  const unapplied = { code: "overloaded", outcome: "not-applied" };
  await rejects(texts.set(0, "more"), { ...unapplied, message: /already waiting.*`texts`/ });
  const other = counts.set("other", 1, { timeoutMs: 60_000 });
  await Promise.all(waiting.map((call) => rejects(call, { ...unapplied, message: /timed out.*`texts`/ })));
  const controller = new AbortController();
  const aborted = texts.set(0, "aborted", { signal: controller.signal });
  controller.abort(new Error("stop"));
  await rejects(aborted, { message: "stop" });
  nodes.heal();
  await Promise.all([first, other]);
  equal(texts.get(0), "first");
});

scenario("a release follows the writes that wait, and a new claim follows the release", async (nodes) => {
  const group = await alone(nodes);
  const [counts, locks] = [group.collection(Counts), group.collection(Locks)];
  const lease = await locks.acquire("a");
  const tokenBase = lease.token - group.position;
  for (let at = 0; at < LIMITS.windowEntriesMax; at++) void counts.increment("n");
  const [fenced, plain] = [counts.set("fenced", 1, { lease }), counts.set("plain", 1)];
  const [, , again] = await Promise.all([doesNotReject(fenced), lease.release(), locks.tryAcquire("a")]);
  ok(again !== undefined && again.token - tokenBase > (await plain).position);
  equal((await fenced).result, true);
});

for (const ending of ["a timeout", "closing"]) {
  scenario(`a claim that waits behind a release takes no lock after ${ending}`, async (nodes) => {
    const groups = await three(nodes);
    const [group, other] = groups.filter(({ isLeader }) => !isLeader) as [CollectionGroup, CollectionGroup];
    const locks = group.collection(Locks);
    const lease = await locks.acquire("a");
    nodes.slownessUs = 50_000;
    const earlier = [group.collection(Counts).update("n", () => 1), lease.release()];
    await nodes.sleep(1);
    if (ending === "closing") {
      const waiting = rejects(locks.acquire("a"), { code: "closed" });
      await nodes.sleep(20);
      await Promise.all([waiting, group.close()]);
    } else await rejects(locks.acquire("a", { timeoutMs: 20 }), { outcome: "not-applied" });
    await Promise.all(earlier);
    await nodes.sleep(200);
    ok(await other.collection(Locks).tryAcquire("a"), "the lock is still taken");
  });
}

scenario("transactions that share only a blind write are pipelined", async (nodes) => {
  const group = (await three(nodes)).find(({ isLeader }) => !isLeader) as CollectionGroup;
  const [counts, log] = [group.collection(Counts), group.collection(defineList<number>("log"))];
  nodes.slownessUs = 10_000;
  const beganMs = nodes.nowMs();
  const request = (at: number) =>
    group.transaction((on) => {
      on(counts).set(at, (counts.get(at) ?? 0) + 1);
      on(counts).increment("total");
      on(log).push(at);
    });
  // The first transaction conflicts, and delays no other.
  await Promise.all([counts.set(0, 1), ...Array.from({ length: 200 }, (_, at) => request(at))]);
  ok(nodes.nowMs() - beganMs < 300, `took ${nodes.nowMs() - beganMs} ms`);
  deepEqual([counts.get(0), counts.get("total"), log.length], [2, 200, 200]);
});

scenario("without a conflict, calls apply in order across keys", async (nodes) => {
  const counts = (await alone(nodes)).collection(Counts);
  const calls = [counts.update("a", () => 1), counts.set("a", 2), counts.deleteMany(["b"]), counts.set("ready", 1)];
  const positions = (await Promise.all(calls)).map(({ position }) => position);
  deepEqual(
    positions,
    positions.toSorted((a, b) => a - b),
  );
});

scenario("`clear` rejects a list of keys", async (nodes) => {
  const counts = (await alone(nodes)).collection(Counts);
  await counts.set("kept", 1);
  await rejects(counts.clear(["a"] as never), { code: "bad-option", message: /deleteMany/ });
  equal(counts.size, 1);
});

scenario("a group that closes first sends the writes that wait", async (nodes) => {
  const [own, other] = await three(nodes);
  const counts = own.collection(Counts);
  const calls = [counts.update("k", () => 1), counts.increment("k"), counts.update("k", (count = 0) => count * 10)];
  await own.close();
  await Promise.all(calls);
  await other.sync();
  equal(other.collection(Counts).get("k"), 20);
});

scenario("the error of a failed write names its collection and its caller", async (nodes) => {
  const group = await alone(nodes);
  const invoices = group.collection(defineMap<string, number>("invoices"));
  await invoices.set("text", "a" as never);
  await group.collection(defineList("taken")).push(1);
  const deep = { a: { b: { c: { d: { total: new (class Decimal {})() } } } } };
  const failures: [string, string, () => Promise<unknown>][] = [
    ["not-encodable", "invoices", () => invoices.set("k", deep as never)],
    ["too-large", "invoices", () => invoices.set("k", "x".repeat(2_000_000) as never)],
    ["bad-option", "invoices", () => invoices.increment("text")],
    ["definition-conflict", "taken", () => group.collection(defineMap("taken")).set("k", 1)],
    ["condition-failed", "invoices", () => invoices.update("text", () => 1, { ifPosition: 0 })],
  ];
  for (const [code, name, write] of failures) {
    const saveInvoice = async (): Promise<void> => void (await write());
    const error = (await saveInvoice().catch((thrown) => thrown)) as MosaikError;
    equal(error.code, code);
    match(error.message, new RegExp(`\`${name}\`.*\\(${code}\\)$`));
    ok(error.stack?.includes(error.message) && error.stack.includes("saveInvoice"), error.stack);
  }
});
