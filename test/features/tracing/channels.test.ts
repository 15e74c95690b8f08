// Commands and stream sends on `diagnostics_channel`.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { tracingChannel } from "node:diagnostics_channel";
import { test } from "node:test";
import {
  type CommandTrace,
  defineLocks,
  defineMachine,
  defineMap,
  defineStream,
  Rejection,
  type SendTrace,
} from "../../../src/index.ts";
import { Nodes, scenario } from "../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { three } from "../collections/members.ts";
import { FAILED, record, request, SUCCEEDED } from "./recorder.ts";

const Vault = defineMachine("vault", {
  state: () => ({ stored: "" }),
  commands: {
    store: (state, secret: string) => (state.stored = secret),
    deny: () => {
      throw new Rejection("denied");
    },
  },
});

async function vaultOf(nodes: Nodes) {
  const network = await nodes.start("ada");
  const group = network.groups.join("vault", { expect: 1, machine: Vault });
  await group.when.online();
  return { network, group };
}

scenario("commands publish their names and sizes in the caller's context, but no values or results", async (nodes) => {
  const { group } = await vaultOf(nodes);
  const traces = await record<CommandTrace>("mosaik.command", () =>
    Promise.all([
      request.run("a", () => group.execute({ store: "hunter2" })),
      request.run("b", () => group.executeMany([{ store: "hunter2" }, { store: "hunter2" }])),
      request.run("c", () => group.feed({ store: "hunter2" })),
    ]),
  );
  deepEqual(
    traces,
    [
      { count: 1, bytes: 16, position: 1, by: "a" },
      { count: 2, bytes: 32, position: 3, by: "b" },
      { count: 1, bytes: 16, position: 4, by: "c" },
    ].map(({ by, ...sizes }) => ({
      message: { group: "vault", name: "store", ...sizes },
      events: SUCCEEDED,
      requests: new Set([by]),
    })),
  );
});

scenario("a command that fails publishes its error once, whether or not it was sent", async (nodes) => {
  const { group } = await vaultOf(nodes);
  const errors: unknown[] = [];
  const traces = await record<CommandTrace>("mosaik.command", async () => {
    for (const command of ["deny", { hunter2: 1 }]) await group.execute(command as "deny").catch((e) => errors.push(e));
  });
  equal(errors.length, 2);
  deepEqual(
    traces.map(({ message: { name, error, position }, events }) => [name, error, position, events]),
    [
      ["deny", errors[0], 1, FAILED],
      ["apply", errors[1], undefined, FAILED],
    ],
  );
});

scenario("a bound store alone activates a channel, and does not leak into the caller", async (nodes) => {
  const { group } = await vaultOf(nodes);
  const { start } = tracingChannel<string, CommandTrace>("mosaik.command");
  const names: string[] = [];
  start.bindStore(request, ({ name }) => `span ${names.push(name)}`);
  try {
    await group.execute({ store: "" });
    deepEqual([names, request.getStore()], [["store"], undefined]);
  } finally {
    start.unbindStore(request);
    request.disable();
  }
});

scenario(
  "held and retried collection writes keep their caller's context, and lease renewals are not traced",
  async (nodes) => {
    const [ada, bob] = await three(nodes);
    const Stock = defineMap<string, number>("stock");
    const late = (await nodes.start("dan")).collections.join("shop", { expect: 3 });
    const traces = await record<CommandTrace>("mosaik.command", async () => {
      const held = request.run("held", () => late.collection(defineMap<string, number>("late")).increment("a"));
      const update = (at: number) => (at % 2 === 0 ? ada : bob).collection(Stock).update("a", (n = 0) => n + 1);
      await Promise.all([held, ...[0, 1, 2, 3].map((at) => request.run(`update ${at}`, update, at))]);
      const lease = await request.run("lock", () =>
        ada.collection(defineLocks("jobs")).acquire("a", { leaseMs: 5_000 }),
      );
      await nodes.sleep(6_000);
      await request.run("unlock", () => lease.release());
    });
    const callersOf = (name: string, isWanted = (_: CommandTrace) => true) =>
      traces
        .filter(({ message }) => message.name === name && isWanted(message))
        .flatMap(({ requests }) => [...requests]);
    ok(callersOf("stock").length > 4, "some updates were retried");
    deepEqual(callersOf("stock", ({ error }) => error === undefined).sort(), [
      "update 0",
      "update 1",
      "update 2",
      "update 3",
    ]);
    deepEqual([callersOf("late"), callersOf("jobs")], [["held"], ["lock", "unlock"]]);
    deepEqual(new Set(traces.map(({ message }) => message.name)), new Set(["stock", "late", "jobs"]));
  },
);

scenario("each way of sending publishes once, with the number of values that were queued", async (nodes) => {
  const { streams } = await nodes.start("ada");
  const Prices = defineStream<unknown>("prices");
  const producer = streams.produce(Prices);
  const traces = await record<SendTrace>("mosaik.send", async () => {
    equal(producer.trySend(1), "offline");
    const waiting = producer.send(2);
    await rejects(producer.send(3, { signal: AbortSignal.abort(new Error("early")) }), /early/);
    const controller = new AbortController();
    const aborted = producer.send(4, { signal: controller.signal });
    controller.abort(new Error("late"));
    await rejects(aborted, /late/);
    streams.consume(Prices);
    await waiting;
    await producer.send(5);
    await producer.sendMany([6, 7, 8]);
    await rejects(producer.sendMany([9, Symbol()]), { code: "not-encodable" });
    throws(() => producer.trySend(Symbol()), { code: "not-encodable" });
    await nodes.sleep(1);
  });
  deepEqual(traces[1]?.message, { stream: "prices", count: 1 });
  deepEqual(
    traces.map(({ message }) => message.count),
    [0, 1, 0, 0, 1, 3, 1, 0],
  );
  deepEqual(
    traces.map(({ events }) => events),
    [SUCCEEDED, SUCCEEDED, FAILED, FAILED, SUCCEEDED, SUCCEEDED, FAILED, FAILED],
  );
});

const traced = (work: () => Promise<unknown>) => record("mosaik.command", () => record("mosaik.send", work));

scenario("subscribers change neither the order of results nor which rejections may go unhandled", async (nodes) => {
  const { network, group } = await vaultOf(nodes);
  const producer = network.streams.produce(defineStream<number>("prices"));
  const signal = AbortSignal.abort();
  const play = async (order: string[]): Promise<void> => {
    await nodes.sleep(1_000);
    void group.execute("deny", { signal });
    void producer.send(1, { signal });
    const calls = [
      group.execute("deny", { signal }),
      producer.send(1, { signal }),
      producer.sendMany([]),
      group.execute({ store: "" }),
      group.executeMany([]),
      group.when.reaches(group.position + 1),
    ].map((call, at) => call.finally(() => order.push(`call ${at}`)));
    const all = Promise.allSettled(calls);
    for (let tick = 0; tick < 12; tick++) order.push(await `microtask ${tick}`);
    await all;
  };
  const [plain, watched]: [string[], string[]] = [[], []];
  // The first command also opens a session.
  await play([]);
  await play(plain);
  equal((await traced(() => play(watched))).length, 3);
  deepEqual(watched, plain);
});

test("subscribers do not hide a rejection that the application ignores", async () => {
  const nodes = new Nodes(FIRST_SEED);
  const run = () =>
    nodes.world.run(async () => {
      void (await vaultOf(nodes)).group.execute("deny");
      await nodes.sleep(1_000);
    });
  // The test runner would report the rejection too.
  const listeners = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection");
  try {
    await rejects(traced(run), { code: "command-rejected" });
  } finally {
    for (const listener of listeners) process.on("unhandledRejection", listener);
  }
});
