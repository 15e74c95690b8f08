// The order of a shutdown, as jobs and calls see it.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import {
  type CollectionGroup,
  defineLocks,
  defineQueue,
  defineService,
  defineStream,
  type Handle,
} from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { three } from "../collections/members.ts";
import { codeOf, Held, observer, outcomeOf, soon, summary, voter } from "./setup.ts";

const Imports = defineQueue<string, string>("imports", { limit: { running: 1 } });
const Upper = defineService<string, string>("upper");
const Quote = defineService<string, string>("quote");
const LONG = { leaseMs: 60_000, attempts: 1 } as const;

/** Bob's worker is running the job `x`, which ends `cleanupMs` after its signal aborts. Ada is the voter, and her worker is waiting for the slot. */
async function runningOnBob(nodes: Nodes, cleanupMs: number) {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const at = { started: 0, aborted: 0, returned: 0, resumed: 0 };
  const worker = bob.collection(Imports).work(async ({ signal }) => {
    at.started = nodes.nowMs();
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    at.aborted = nodes.nowMs();
    await nodes.sleep(cleanupMs);
    at.returned = nodes.nowMs();
    throw signal.reason;
  }, LONG);
  const imports = ada.collection(Imports);
  await imports.add("x", { id: "x", key: "shop" });
  await soon(nodes, () => at.started > 0);
  imports.work(() => String((at.resumed = nodes.nowMs())), LONG);
  const assertResumed = async (): Promise<void> => {
    await soon(nodes, () => summary(imports, "x") === "done 1", 3_000);
    const gapMs = at.resumed - at.returned;
    ok(at.returned > 0 && gapMs >= 0 && gapMs < 100, `the job resumed ${gapMs} ms after its handler returned`);
  };
  return { bob, worker, at, assertResumed };
}

const CLOSED: Record<string, (nodes: Nodes, group: CollectionGroup) => Handle> = {
  network: (nodes) => nodes.network("bob"),
  group: (_, group) => group,
};

for (const [what, handleOf] of Object.entries(CLOSED)) {
  scenario(
    `a job that its closing ${what} hands back frees its key and slot when its handler returns`,
    async (nodes) => {
      const { bob, at, assertResumed } = await runningOnBob(nodes, 1_500);
      const startMs = nodes.nowMs();
      await nodes.within(6_700, handleOf(nodes, bob).close());
      equal(Math.round(at.aborted - startMs), 5_000);
      await assertResumed();
    },
  );

  scenario(`the signal of a later \`close\` of the ${what} hands its jobs back immediately`, async (nodes) => {
    const { bob, at, assertResumed } = await runningOnBob(nodes, 50);
    const handle = handleOf(nodes, bob);
    const closing = handle.close();
    await nodes.sleep(100);
    const abortedMs = nodes.nowMs();
    await rejects(handle.close({ signal: AbortSignal.abort(new Error("enough")) }), /enough/);
    await nodes.within(200, closing);
    equal(at.aborted, abortedMs);
    await assertResumed();
  });

  scenario(`a closing ${what} waits for the handler of a job that its worker has handed back`, async (nodes) => {
    const { bob, worker, assertResumed } = await runningOnBob(nodes, 3_000);
    await nodes.within(100, worker.close({ signal: AbortSignal.abort() }));
    await handleOf(nodes, bob).close();
    await assertResumed();
  });
}

scenario("the network's signal hands back the jobs of a group that is already closing", async (nodes) => {
  const { bob, assertResumed } = await runningOnBob(nodes, 50);
  const closing = bob.close();
  void nodes.network("bob").close({ signal: AbortSignal.abort() });
  await nodes.within(200, closing);
  await assertResumed();
});

scenario("the signal of a group's `close` aborts no job while another handle is open", async (nodes) => {
  const { at } = await runningOnBob(nodes, 0);
  const second = nodes.network("bob").collections.join("shop", { leadership: "observer" });
  void second.close({ signal: AbortSignal.abort() });
  await second.closed;
  await nodes.sleep(100);
  equal(at.aborted, 0);
});

scenario("a network waits at most two seconds for a handler that ignores its signal", async (nodes) => {
  const [ada, bob, held] = [await voter(nodes, "ada"), await observer(nodes, "bob"), new Held<string, string>()];
  bob.collection(Imports).work(held.handler, LONG);
  await ada.collection(Imports).add("x", { id: "x" });
  await soon(nodes, () => held.all.length === 1);
  await nodes.within(7_100, nodes.network("bob").close());
  deepEqual([codeOf(held.at(0).job.signal.reason), summary(ada.collection(Imports), "x")], ["closed", "waiting 0"]);
});

scenario("jobs and calls can use each other, other nodes, locks and streams while their node closes", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const [staying, closing] = [nodes.network("ada"), nodes.network("bob")];
  const [Remote, Events] = [defineService<string, string>("remote"), defineStream<string>("events")];
  staying.services.serve(Remote, (text) => `${text}!`);
  const [events, received] = [closing.streams.produce(Events), staying.streams.consume(Events)];
  const imports = bob.collection(Imports);
  closing.services.serve(Upper, (text) => text.toUpperCase());
  closing.services.serve(Quote, async (text) => {
    await nodes.sleep(1_000);
    await imports.add(text, { id: "added" });
    const late = closing.collections.join("late", { expect: 1 }).collection(Imports);
    throws(() => late.work(() => ""), { code: "closed" });
    return `"${await closing.services.connect(Upper).call(text)}"`;
  });
  imports.work(async ({ value }) => {
    await nodes.sleep(3_000);
    await events.send(value);
    return bob.collection(defineLocks("locks")).run("a", async () => {
      return closing.services.connect(Remote).call(await closing.services.connect(Upper).call(value));
    });
  });
  await events.when.subscribed();
  const quote = staying.services.connect(Quote);
  await quote.when.online();
  const results = Promise.all([ada.collection(Imports).run("job"), quote.call("call")]);
  await nodes.sleep(100);
  await nodes.within(3_500, closing.close());
  deepEqual(await results, ["JOB!", '"CALL"']);
  equal(summary(ada.collection(Imports), "added"), "waiting 0");
  equal((await received[Symbol.asyncIterator]().next()).value, "job");
});

scenario("a job whose call is still running after five seconds is handed back, and uses no attempt", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const { services } = nodes.network("bob");
  let isCalled = false;
  services.serve(Upper, () => new Promise(() => void (isCalled = true)));
  bob.collection(Imports).work(({ value }) => services.connect(Upper).call(value), LONG);
  await ada.collection(Imports).add("x", { id: "x" });
  await soon(nodes, () => isCalled);
  await nodes.within(5_200, nodes.network("bob").close());
  equal(summary(ada.collection(Imports), "x"), "waiting 0");
});

scenario("a job can call its own node's service while all nodes close together", async (nodes) => {
  const [groups, Mails] = [await three(nodes), defineQueue<string>("mails")];
  const networks = ["ada", "bob", "cyd"].map((name) => nodes.network(name));
  const replies: string[] = [];
  for (const [at, { services }] of networks.entries()) {
    services.serve(Upper, (text) => text.toUpperCase());
    const upper = services.connect(Upper);
    groups[at]?.collection(Mails).work(async ({ value }) => {
      await nodes.sleep(1_000 * (at + 1));
      replies.push(await outcomeOf(upper.call(value)));
    });
  }
  const mails = groups[0].collection(Mails);
  await mails.addMany(["a", "b", "c"].map((value) => ({ value })));
  await soon(nodes, () => mails.counts.running === 3);
  await nodes.sleep(100);
  await Promise.all(networks.map((network) => network.close()));
  deepEqual(replies.sort(), ["A", "B", "C"]);
});
