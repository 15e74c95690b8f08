// A repeated idempotency key applies nothing, and gets the first call's answer.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { LIMITS } from "../../../../src/env/index.ts";
import { command, defineClassMachine, defineMachine, type MosaikError } from "../../../../src/index.ts";
import { localMachine } from "../../../../src/testing/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { simulate } from "../../../support/simulate.ts";
import { Mails } from "../outbox-kit.ts";
import { countOf, HOUR_MS, pay, type Till, type TillOptions, till, tillsOf } from "./keys-kit.ts";

const idempotency = { keepMs: HOUR_MS };
const key = (idempotencyKey: string) => ({ idempotencyKey });

async function threeTills(nodes: Nodes, options?: TillOptions): Promise<[Till, Till, Till]> {
  const { start, deploy } = tillsOf(nodes, 3);
  const [ada, bob, cyd] = [await start("ada", options), await start("bob", options), await deploy("cyd", options)];
  if (!ada.isLeader) await ada.transferLeadership(nodes.network("ada").peerId);
  return [ada, bob, cyd];
}

scenario("concurrent and later repeats on any member get the first result, even after a failover", async (nodes) => {
  const [ada, bob, cyd] = await threeTills(nodes);
  const watch = bob.watch()[Symbol.asyncIterator]();
  deepEqual(await Promise.all([ada, bob, cyd, ada, bob, cyd].map((group) => pay(group, "a"))), [1, 1, 1, 1, 1, 1]);
  equal(await pay(cyd, "b"), 2);
  deepEqual([(await watch.next()).value.position, (await watch.next()).value.position], [1, 7]);
  nodes.kill("ada");
  deepEqual([await pay(bob, "b"), await pay(cyd, "a"), await countOf(bob)], [2, 1, 2]);
});

scenario("a `Rejection` and a result stay as they were, and a throw is not kept", async (nodes) => {
  const group = await tillsOf(nodes, 1).deploy("ada");
  const list = async () => (await group.execute("list", key("list"))).result;
  const isClosed = ({ code, details }: MosaikError<"command-rejected">): boolean => {
    deepEqual([code, details.reason, details.data], ["command-rejected", "closed", { paid: 0 }]);
    return true;
  };
  deepEqual(await list(), []);
  await group.execute("close");
  await rejects(pay(group, "a"), isClosed);
  await rejects(group.execute("audit", key("audit")), { code: "command-failed" });
  await group.execute("open");
  await pay(group, "b");
  await rejects(pay(group, "a"), isClosed);
  (await list()).push({ cents: 1 });
  deepEqual([await list(), (await group.execute("audit", key("audit"))).result], [[], "fine"]);
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
});

scenario("a key belongs to one command, whatever the order of its fields", async (nodes) => {
  const group = await tillsOf(nodes, 1).deploy("ada");
  await group.execute({ pay: { cents: 5, note: "tea" } }, key("a"));
  equal((await group.execute({ pay: { note: "tea", cents: 5 } }, key("a"))).result.number, 1);
  const reused = { code: "key-reused", outcome: "not-applied" };
  await rejects(pay(group, "a", 6), reused);
  await group.execute({ open: undefined } as never, key("b"));
  equal((await group.execute("open", key("b"))).result, undefined);
  await rejects(group.execute({ close: undefined } as never, key("b")), reused);
  equal(await pay(group, "c"), 2);
});

scenario("a key is kept for `keepMs`, through restarts from the log and from a snapshot", async (nodes) => {
  const { deploy } = tillsOf(nodes, 1);
  const options = { idempotency: { keepMs: 20_000 } };
  let group = await deploy("ada", options);
  const startMs = nodes.nowMs();
  await pay(group, "a");
  group = await deploy("ada", options);
  await group.compact();
  // The key keeps the `keepMs` with which it was sent.
  group = await deploy("ada", { idempotency: { keepMs: 1 } });
  await nodes.sleep(startMs + 19_900 - nodes.nowMs());
  equal(await pay(group, "a"), 1);
  await nodes.sleep(200);
  equal(await pay(group, "a", 6), 2);
});

for (const isolated of ["ada", "cyd"])
  scenario(
    `a call that timed out on ${isolated} is not applied once the key of its repeat has expired`,
    async (nodes) => {
      const [ada, bob, cyd] = await threeTills(nodes, { idempotency: { keepMs: 20_000 } });
      const group = isolated === "ada" ? ada : cyd;
      await pay(group, "first");
      nodes.cut([isolated], isolated === "ada" ? ["bob", "cyd"] : ["ada", "bob"]);
      const patient = { timeoutMs: 120_000 };
      const before = group.execute({ pay: { cents: 1 } }, patient);
      const timedOut = rejects(pay(group, "a"), { code: "outcome-unknown" });
      const after = group.execute({ pay: { cents: 2 } }, { ...patient, ...key("b") });
      await timedOut;
      equal(await pay(bob, "a"), 2);
      await nodes.sleep(30_000);
      nodes.heal();
      await Promise.all([before, after]);
      deepEqual(
        (await bob.execute("list")).result.map(({ cents }) => cents),
        [5, 5, 1, 2],
      );
    },
  );

for (const isOpen of [true, false])
  scenario(`a member that catches up from a snapshot gets its ${isOpen ? "result" : "`Rejection`"}`, async (nodes) => {
    const [ada, bob, cyd] = await threeTills(nodes);
    // Opens the session of cyd, and agrees on the names of the commands.
    await cyd.executeMany([{ pay: { cents: 1 } }, "open", isOpen ? "open" : "close"]);
    nodes.deafen(["cyd"], ["ada", "bob"]);
    const answer = cyd.execute({ pay: { cents: 5 } }, { ...key("a"), timeoutMs: 60_000 }).then(
      ({ result }) => result.number,
      ({ details }) => [details.reason, details.data],
    );
    await nodes.sleep(1_000);
    deepEqual([ada.position, cyd.position], [4, 3]);
    const addressOf = (name: string): string => nodes.network(name).status().addresses[0] as string;
    for (const name of ["ada", "bob"]) nodes.wire.reset(addressOf(name), addressOf("cyd"));
    await nodes.sleep(1_000);
    for (let count = 0; count < 5; count++) await ada.execute("open");
    for (const group of [ada, bob]) await group.compact();
    nodes.heal();
    deepEqual(await answer, isOpen ? 2 : ["closed", { paid: 1 }]);
    // The answer came from the snapshot, and took no command.
    deepEqual([cyd.position, await countOf(cyd)], [9, isOpen ? 2 : 1]);
  });

scenario("a filling table is reported, and a full one rejects only new keys until some expire", async (nodes) => {
  const group = await tillsOf(nodes, 1).deploy("ada", { idempotency: { keepMs: 60_000, maxBytes: 2_200 } });
  const network = nodes.network("ada");
  for (let count = 1; count <= 7; count++) await pay(group, `${count}`);
  await nodes.sleep(2_000);
  deepEqual(network.status().problems, []);
  match(network.metrics(), /^mosaik_group_idempotency_bytes\{.*\} 1568$/m);
  match(network.metrics(), /^mosaik_group_idempotency_max_bytes\{.*\} 2200$/m);
  await pay(group, "8");
  await expectProblem(nodes, "ada", "keys-full", /take 81% of `idempotency.maxBytes`/);
  for (const name of ["9", "10"]) await pay(group, name);
  await rejects(pay(group, "11"), ({ code, outcome, details }) => {
    deepEqual([code, outcome, details.bytesMax], ["group-full", "not-applied", 2_200]);
    deepEqual(details.rejected, [{ pay: { cents: 5 } }]);
    return true;
  });
  deepEqual([await pay(group, "1"), await pay(group, "10")], [1, 10]);
  await rejects(pay(group, "1", 6), { code: "key-reused" });
  match(network.metrics(), /^mosaik_group_calls_failed_total\{.*code="group-full".*\} 1$/m);
  await group.execute({ pay: { cents: 1 } });
  ok(network.status().ready);
  await nodes.sleep(60_000);
  await expectResolved(nodes, "ada", "keys-full");
  match(network.metrics(), /^mosaik_group_idempotency_bytes\{.*\} 0$/m);
  equal(await pay(group, "11"), 12);
});

scenario("a repeat is answered while its outbox is full, and emits nothing", async (nodes) => {
  const group = await tillsOf(nodes, 1).deploy("ada", { emits: [Mails], maxOutboxBytes: 1_024 });
  for (const mail of ["a", "a", "b", "c", "d"]) await group.execute({ mail }, key(mail));
  await rejects(group.execute({ mail: "e" }, key("e")), { code: "group-full", message: /4 undelivered messages/ });
  equal((await group.execute({ mail: "a" }, key("a"))).result, true);
});

scenario("a repeat is answered whatever the schema makes of it now", async (nodes) => {
  let [isValid, ids] = [true, 0];
  const input = z.object({ id: z.number().default(() => ++ids) }).refine(() => isValid);
  const machine = defineMachine("shop", {
    idempotency,
    state: () => ({}),
    commands: { book: command(input, (_, { id }) => id) },
  });
  const group = (await nodes.start("ada")).groups.join("shop", { machine, expect: 1 });
  const book = async (name: string) => (await group.execute({ book: {} }, key(name))).result;
  const first = await book("a");
  equal(await book("a"), first);
  isValid = false;
  equal(await book("a"), first);
  await rejects(book("b"), { code: "schema-rejected" });
});

scenario(
  "a result that is too large to keep still runs once, and the key counts toward a command's size",
  async (nodes) => {
    const group = await tillsOf(nodes, 1).deploy("ada");
    const print = () => group.execute({ print: 70_000 }, key("a"));
    equal((await print()).result.length, 70_000);
    await rejects(print(), { code: "result-unavailable", outcome: "applied" });
    const large = { pay: { cents: 1, note: "x".repeat(LIMITS.commandBytesMax - 40) } };
    await rejects(group.execute(large, key("b")), { code: "too-large", outcome: "not-applied" });
    equal((await group.execute(large)).result.number, 2);
  },
);

scenario("a class with shared batches and no snapshots runs each key once", async (nodes) => {
  const create = () => {
    let total = 0;
    const apply = ({ add }: { add: number }) => (total += add);
    return { apply, applyBatch: (commands: readonly { add: number }[]) => commands.map(apply), query: () => total };
  };
  const machine = defineClassMachine("sum", create, { commands: ["add"], batchAcrossCalls: true, idempotency });
  const group = (await nodes.start("ada")).groups.join("sum", { machine, expect: 1 });
  const calls = [key("a"), {}, key("a"), key("b"), key("b"), {}].map((options) => group.execute({ add: 1 }, options));
  deepEqual(
    (await Promise.all(calls)).map(({ result }) => result),
    [1, 2, 1, 3, 3, 4],
  );
});

scenario("a key that would be ignored is an error", async (nodes) => {
  const { deploy } = tillsOf(nodes, 1);
  const group = await deploy("ada", { idempotency: undefined });
  const refused = (message: RegExp) => ({ code: "bad-option", message });
  await rejects(pay(group, "a"), refused(/add `idempotency: \{ keepMs/));
  for (const empty of [undefined, null, "", 7]) await rejects(pay(group, empty as never), refused(/not empty/));
  const elsewhere = [
    group.feed("open", key("a") as never),
    group.feedMany(["open"], key("a") as never),
    group.executeMany(["open"], key("a") as never),
  ];
  for (const call of elsewhere) await rejects(call, refused(/`idempotencyKey`/));
  equal(group.position, 0);
});

it("the simulator accepts repeats as linearizable, whether the log or a lookup has answered them", () =>
  simulate(
    async (sim) => {
      const { ada } = await sim.group(till({ idempotency: { keepMs: HOUR_MS, maxBytes: 1_024 } }), ["ada"]);
      const numbers = [];
      for (const name of "aabcdeba") numbers.push(await pay(ada.group, name));
      deepEqual([numbers, ada.group.position], [[1, 1, 2, 3, 4, 5, 2, 1], 6]);
    },
    { seeds: 1 },
  ));

it("`idempotency` is validated", () => {
  for (const wrong of [
    true,
    {},
    { keepMs: 0 },
    { keepMs: Infinity },
    { keepMs: 1, maxBytes: 1 },
    { keepMs: 1, ttl: 1 },
  ])
    throws(() => till({ idempotency: wrong as never }), { code: "bad-option", message: /idempotency|`ttl`/ });
});

it("`localMachine` keeps keys as a group does", () => {
  const local = localMachine(till({ idempotency: { keepMs: 1_000, maxBytes: 1_024 } }));
  const buy = (name: string, cents = 5) => local.execute({ pay: { cents } }, key(name)).number;
  deepEqual(
    ["a", "a", "b", "c", "d", "e"].map((name) => buy(name)),
    [1, 1, 2, 3, 4, 5],
  );
  local.restart();
  local.advance(999);
  equal(buy("a"), 1);
  throws(() => buy("a", 6), { code: "key-reused" });
  throws(() => buy("f"), { code: "group-full" });
  throws(() => buy(undefined as never), { code: "bad-option" });
  local.advance(1);
  equal(buy("a"), 6);
  local.restart();
  equal(buy("a"), 6);
});
