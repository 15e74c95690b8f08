// Which calls count, and which of them count as failures.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { defineCache, defineMachine, defineQueue, setTimer } from "../../../src/index.ts";
import type { OperatedNode } from "../../../src/operate/index.ts";
import { openOutbox } from "../../../src/sqlite/index.ts";
import { OUTBOX_MIGRATION } from "../../../src/sqlite/sql/outbox-table.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { appsOf, charge } from "../groups/machine/on-end-kit.ts";
import { withDatabase } from "../sqlite/kit.ts";
import { callsOf, codesOf, type Member, Stock, seriesOf, startShop } from "./symptoms-kit.ts";

const SOON = { timeoutMs: 500 };
const slowestOf = ({ network }: Pick<Member, "network">, group: string): number =>
  seriesOf(network, "group_slowest_call_seconds", group)[""] ?? 0;

scenario(
  "a command or query that throws is a failure, but a rejection, bad input or an abort is not",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes);
    const { orders } = bob;
    for (const how of ["cash", "throw", "reject"]) {
      await Promise.allSettled([
        orders.execute({ pay: how }),
        orders.query({ price: how }),
        orders.query({ price: how }, { consistency: "weak" }),
      ]);
    }
    await rejects(orders.execute({ refund: 1 } as never));
    await rejects(orders.query({ price: "cash" }, { signal: AbortSignal.abort() }));
    const abort = new AbortController();
    nodes.cut(["bob"], ["ada", "cyd"]);
    const sent = orders.execute({ pay: "cash" }, { signal: abort.signal });
    await nodes.sleep(100);
    abort.abort();
    await rejects(sent, { code: "outcome-unknown" });
    await rejects(orders.query({ price: "cash" }, SOON), { code: "group-offline" });
    deepEqual(callsOf(bob.network, "orders"), { all: 13, "command-failed": 1, "query-failed": 2, "group-offline": 1 });
    deepEqual(callsOf(ada.network, "orders"), { all: 0 });
    equal(seriesOf(bob.network, "group_commands_failed_total", "orders")["command-rejected"], 1);
  },
);

scenario(
  "an `atLeast` that no member has reached is the caller's mistake, unless the member is cut off",
  async (nodes) => {
    const { bob } = await startShop(nodes);
    const read = () => bob.orders.query({ price: "cash" }, { consistency: { atLeast: 1e9 }, ...SOON });
    await rejects(read(), { code: "group-offline" });
    deepEqual(callsOf(bob.network, "orders"), { all: 1 });
    const token = "a token that is long enough for a gateway";
    const gateway = simulatedGateway({ group: bob.shop, collections: [Stock], token });
    nodes.onClose(gateway.close);
    const body = JSON.stringify({ calls: [["stock", "get", "tea"]], consistency: "weak", atLeast: 1e9, ...SOON });
    const response = await gateway.fetch("", { method: "POST", headers: { authorization: `Bearer ${token}` }, body });
    match(await response.text(), /group-offline/);
    deepEqual(callsOf(bob.network, "shop"), { all: 1 });
    nodes.cut(["bob"], ["ada", "cyd"]);
    await bob.orders.when.noQuorum();
    await rejects(read(), { code: "group-offline" });
    deepEqual(callsOf(bob.network, "orders"), { all: 2, "group-offline": 1 });
  },
);

scenario("an entry that a cache has no room for is no failure, unlike a write to a full group", async (nodes) => {
  const network = await nodes.start("ada");
  const shop = network.collections.join("shop", { expect: 1, maxBytes: 2 ** 20 });
  const [stock, pages] = [
    shop.collection(Stock),
    shop.collection(defineCache<string, string>("pages", { maxBytes: 2 ** 16 })),
  ];
  for (let at = 0; at < 9; at++) await stock.set(`${at}`, "x".repeat(100_000));
  equal((await pages.set("home", "html")).result, false);
  equal(await pages.getOrCompute("home", () => "html"), "html");
  await rejects(stock.set("tea", "x".repeat(200_000)), { code: "group-full" });
  await nodes.sleep(1_000);
  equal(callsOf(network, "shop")["group-full"], 1);
});

scenario("a call of a collection counts once, however many commands it takes", async (nodes) => {
  const { ada, bob, cyd } = await startShop(nodes);
  const appends = [ada, bob, cyd].flatMap(({ stock }) =>
    Array.from({ length: 5 }, () => stock.update("tea", (text = "") => `${text}x`)),
  );
  await Promise.all([...appends, ...Array.from({ length: 10 }, (_, at) => bob.stock.set(`${at}`, ""))]);
  ok(
    (seriesOf(bob.network, "group_commands_failed_total", "shop")["command-rejected"] ?? 0) > 0,
    "no call was retried",
  );
  await rejects(
    bob.stock.update("tea", () => "", { ifPosition: 1 }),
    { code: "condition-failed" },
  );
  await bob.shop.sync();
  await bob.mails.add("hello");
  await bob.locks.acquire("held");
  await nodes.sleep(30_000);
  deepEqual(callsOf(bob.network, "shop"), { all: 19 }, "renewals are not the application's calls");
});

scenario("writes, locks and queues count their failures, but not the timeout of a wait", async (nodes) => {
  const { ada, bob } = await startShop(nodes);
  await ada.locks.acquire("held");
  await rejects(bob.locks.acquire("held", { timeoutMs: 20_000 }), { code: "timeout" });
  await rejects(bob.mails.run("hello", { timeoutMs: 20_000 }), { code: "timeout" });
  deepEqual(callsOf(bob.network, "shop"), { all: 2 });
  ok(slowestOf(bob, "shop") < 0.1);
  nodes.cut(["bob"], ["ada", "cyd"]);
  await bob.shop.when.noQuorum();
  const calls = [
    bob.stock.set("tea", "1", SOON),
    bob.stock.update("cake", () => "1", SOON),
    bob.shop.sync(SOON),
    bob.locks.tryAcquire("free", SOON),
    bob.mails.add("hello", { timeoutMs: 2_000 }),
  ];
  await Promise.all(calls.map((call) => rejects(call, { code: "group-offline" })));
  deepEqual(callsOf(bob.network, "shop"), { all: 7, "group-offline": 5 });
  ok(Math.abs(slowestOf(bob, "shop") - 2) < 0.2, `${slowestOf(bob, "shop")}`);
  await nodes.sleep(60_000);
  equal(slowestOf(bob, "shop"), 0);
});

scenario("a write that waits for its group to form counts once, with its whole wait", async (nodes) => {
  const join = async (name: string) => (await nodes.start(name)).collections.join("shop", { expect: 2 });
  const stock = (await join("ada")).collection(Stock);
  const [late, written] = [stock.delete("tea", SOON), stock.delete("cake")];
  await rejects(late, { code: "group-offline" });
  await nodes.sleep(3_000);
  await join("bob");
  await written;
  const network = nodes.network("ada");
  deepEqual(callsOf(network, "shop"), { all: 2, "group-offline": 1 });
  ok(slowestOf({ network }, "shop") > 3);
});

scenario("a gateway counts each call of its clients once, for the call's group", async (nodes) => {
  const { bob } = await startShop(nodes);
  const token = "a token that is long enough for a gateway";
  const gateway = simulatedGateway({ group: bob.shop, collections: [Stock], machines: [bob.orders], token });
  nodes.onClose(gateway.close);
  const send = async (...calls: readonly unknown[]): Promise<number> => {
    const body = JSON.stringify({ calls, ...SOON });
    const response = await gateway.fetch("", { method: "POST", headers: { authorization: `Bearer ${token}` }, body });
    await response.text();
    return response.status;
  };
  await send(["stock", "set", "tea", "1"], ["stock", "get", "tea"], ["secrets", "get", "key"]);
  await send(["orders", "execute", { pay: "throw" }], ["orders", "query", { price: "throw" }]);
  await send(["orders", "execute", { pay: "reject" }], ["orders", "query", { price: "cash" }]);
  deepEqual(callsOf(bob.network, "shop"), { all: 3 });
  deepEqual(callsOf(bob.network, "orders"), { all: 4, "command-failed": 1, "query-failed": 1 });
  nodes.cut(["bob"], ["ada", "cyd"]);
  equal(await send(["stock", "set", "tea", "2"]), 200);
  await nodes.sleep(15_000);
  equal(await send(["stock", "get", "tea"], ["stock", "get", "cake"]), 503);
  deepEqual(callsOf(bob.network, "shop"), { all: 6, "outcome-unknown": 1, "group-offline": 2 });
});

scenario("a gateway does not bypass a wrapper around a state machine's handle", async (nodes) => {
  const { bob } = await startShop(nodes);
  const execute = () => Promise.resolve({ position: 0, result: "wrapped" });
  const wrapper = new Proxy(bob.orders, {
    get: (group, name) => (name === "execute" ? execute : Reflect.get(group, name)),
  });
  const token = "a token that is long enough for a gateway";
  const gateway = simulatedGateway({ group: bob.shop, collections: [], machines: [wrapper], token });
  nodes.onClose(gateway.close);
  const body = JSON.stringify({ calls: [["orders", "execute", { pay: "cash" }]] });
  const response = await gateway.fetch("", { method: "POST", headers: { authorization: `Bearer ${token}` }, body });
  match(await response.text(), /wrapped/);
});

scenario("the deliveries of an outbox, their reports and a backup's pause are not calls", async (nodes) => {
  const { network, orders, jobs, charges, emit, ends } = await appsOf(nodes)("ada");
  charges.work(charge());
  await emit("tea");
  await emit("declined");
  const { collections } = network as unknown as OperatedNode;
  for (const action of ["pause", "resume"] as const)
    await collections.controlOutbox(jobs.id, { action, id: "x" }, new AbortController().signal);
  deepEqual(await ends(), ["tea: paid", "declined: declined"]);
  deepEqual([callsOf(network, orders.name), callsOf(network, jobs.name)], [{ all: 3 }, { all: 0 }]);
});

scenario("a delivery that waits for its queue's group is no failed call", async (nodes) => {
  const { network, emit } = await appsOf(nodes)("ada", { jobs: { expect: 3 } });
  await emit("tea");
  await nodes.sleep(60_000);
  ok(codesOf({ network }).includes("outbox-stuck"));
  deepEqual(callsOf(network, "jobs"), { all: 0 });
});

scenario("timers, and a cache's reports of its reads and failures, are not calls", async (nodes) => {
  const network = await nodes.start("ada");
  const machine = defineMachine("alarm", {
    state: () => ({ rings: 0 }),
    commands: {
      wind: (_, afterMs: number, context) => setTimer(context, "bell", context.timeMs + afterMs),
      ring: (state, _id: string) => void state.rings++,
    },
    queries: { rings: ({ rings }) => rings },
    onTimer: (id) => ({ ring: id }),
  });
  const alarm = network.groups.join("alarm", { machine, expect: 1 });
  await alarm.execute({ wind: 100 });
  const shop = network.collections.join("shop", { expect: 1 });
  const pages = shop.collection(defineCache<string, string>("pages", { maxBytes: 2 ** 16 }));
  await pages.set("home", "html");
  await rejects(
    pages.getOrCompute("help", () => Promise.reject(new Error("down"))),
    /down/,
  );
  await nodes.sleep(30_000);
  const { position } = shop;
  equal(pages.get("home"), "html");
  await nodes.sleep(30_000);
  ok(shop.position > position, "the read was not reported");
  equal((await alarm.query("rings")).result, 1);
  deepEqual([callsOf(network, "alarm"), callsOf(network, "shop")], [{ all: 2 }, { all: 1 }]);
});

it("the deliveries of a database's outbox are not calls", () =>
  withDatabase({ members: 1, migrations: [OUTBOX_MIGRATION] }, async ({ sim, nodes: [{ network }], dbs: [db] }) => {
    const [jobs, Mails] = [network.collections.join("jobs", { expect: 1 }), defineQueue<string>("mails")];
    const outbox = openOutbox(db, jobs, Mails);
    await db.transaction((tx) => outbox.add(tx, "hello"));
    await sim.sleep(5_000);
    equal(jobs.collection(Mails).counts.waiting, 1);
    deepEqual([callsOf(network, "shop"), callsOf(network, "jobs")], [{ all: 1 }, { all: 0 }]);
  }));

it("a database counts writes behind the writer lock, and a transaction as one call", () =>
  withDatabase({ migrations: ["CREATE TABLE sales (item UNIQUE)"] }, async ({ sim, nodes, dbs: [db, other] }) => {
    const { network } = nodes[1];
    const insert = "INSERT INTO sales VALUES ('tea')";
    await other.transaction(async (tx) => {
      await tx.query(insert);
      await tx.query("SELECT * FROM sales");
    });
    await rejects(other.query(insert), { code: "command-rejected" });
    deepEqual(callsOf(network, "shop"), { all: 2 });
    const holder = db.connect();
    await holder.query("BEGIN");
    await sim.sleep(100);
    await rejects(other.query(insert, [], SOON), { code: "group-offline" });
    await rejects(other.connect().query("BEGIN", [], { timeoutMs: 2_000 }), { code: "group-offline" });
    await holder.close();
    deepEqual(callsOf(network, "shop"), { all: 4, "group-offline": 2 });
    ok(Math.abs(slowestOf({ network }, "shop") - 2) < 0.2);
  }));

it("a database is not blamed for a different group's error in a transaction", () =>
  withDatabase({ migrations: ["CREATE TABLE sales (item)"] }, async ({ nodes: [{ network }], dbs: [db] }) => {
    const unformed = network.collections.join("unformed", { expect: 5 });
    await rejects(
      db.transaction(() => unformed.sync(SOON)),
      { code: "group-offline" },
    );
    await rejects(db.query("SELECT 1", [], { consistency: { atLeast: 1e9 }, ...SOON }), { code: "group-offline" });
    deepEqual([callsOf(network, "shop"), callsOf(network, "unformed")], [{ all: 2 }, { all: 1, "group-offline": 1 }]);
    await unformed.close();
  }));
