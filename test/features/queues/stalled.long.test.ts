// A stalled queue is shown, and is a problem unless a long job explains it.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { defineLocks, defineQueue } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { startShop, statusCommand } from "../inspection/status-kit.ts";
import { Held, observer, times, voter } from "./setup.ts";

const SEEDS = [1];
const Tickets = defineQueue<string>("tickets");
const Seating = defineLocks("seating");
/** Longer than a queue may be stalled. */
const LONG_MS = 200_000;

const stallWarnings = (nodes: Nodes) =>
  nodes.log.filter(({ level, fields }) => level === "warn" && fields["problem"] === "queue-stalled");

/** `ada` leaks a lock, which both handlers of `bob` then wait for. */
async function leakLock(nodes: Nodes, secret?: string) {
  const { ada, bob } = await startShop(nodes, undefined, secret);
  const tickets = bob.network.collections.join("shop", { expect: 3, secret }).collection(Tickets);
  const lease = await ada.locks.acquire("derby");
  tickets.work((job) => bob.locks.run("derby", () => void job), { concurrency: 2 });
  for (const id of ["ticket-1", "ticket-2", "ticket-3"]) await tickets.add("card 4242", { id });
  return { ada, lease };
}

scenario(
  "a leaked lock that stops a queue is reported once, with its holder, the job and its worker",
  async (nodes) => {
    const { ada, lease } = await leakLock(nodes);
    const status = statusCommand(nodes);
    await nodes.sleep(170_000);
    doesNotMatch((await status()).text, /STALLED|stalled for/);
    await expectProblem(nodes, "cyd", "queue-stalled", /`tickets` of group `shop`.*`bob`.*lock in `stock` that `ada`/);
    await nodes.sleep(2_000);
    const { json, text } = await status();
    deepEqual(
      [json.verdict, json.problems.map(({ code, level }) => `${code} ${level}`)],
      ["well", ["queue-stalled advisory"]],
    );
    match(
      text,
      /^STALLED QUEUE +FOR +OLDEST RUNNING JOB +WORKER +RUNNING FOR\nshop\/tickets +3 min +ticket-1 +bob +3 min$/m,
    );
    const metrics = ada.network.metrics();
    match(metrics, /^mosaik_queue_problem\{.*problem="queue-stalled".*\} 1$/m);
    match(metrics, /^mosaik_queue_stalled_seconds\{.*queue="tickets".*\} 18\d/m);
    match(metrics, /^mosaik_queue_oldest_running_seconds\{.*queue="tickets".*\} 18\d/m);
    doesNotMatch(metrics, /ticket-1/);
    doesNotMatch(JSON.stringify(json), /4242/);
    await lease.release();
    await expectResolved(nodes, "cyd", "queue-stalled", 3_000);
    await nodes.sleep(2_000);
    doesNotMatch((await status()).text, /STALLED/);
  },
  SEEDS,
);

scenario(
  "the stalled queue of a hidden group stays hidden",
  async (nodes) => {
    const secret = "the secret of both groups";
    await leakLock(nodes, secret);
    await nodes.sleep(LONG_MS);
    const status = statusCommand(nodes);
    const { json, text, survey } = await status();
    doesNotMatch(JSON.stringify([survey.reports, text]), /ticket|stock/);
    equal(json.problems[0]?.code, "queue-stalled");
    match((await status(secret)).text, /^shop\/tickets +3 min +ticket-1/m);
  },
  SEEDS,
);

scenario(
  "the worker's node reports a lock in a different group, without its name",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(Tickets);
    const locks = nodes.network("ada").collections.join("venue", { expect: 1 }).collection(Seating);
    await locks.acquire("derby");
    queue.work(() => locks.run("derby", () => {}));
    await queue.addMany(times(2, () => ({ value: "v" })));
    await nodes.sleep(170_000);
    await expectProblem(nodes, "ada", "queue-stalled", /^(?!.*(venue|seating)).*a lock in a different group/);
  },
  SEEDS,
);

scenario(
  "a worker that keeps its lease but takes no job is reported, until the queue is paused",
  async (nodes) => {
    const queue = (await voter(nodes, "ada")).collection(Tickets);
    (await observer(nodes, "bob")).collection(Tickets).work(() => {}, { leaseMs: 3_600_000 });
    await nodes.sleep(1_000);
    nodes.kill("bob");
    await queue.add("v");
    await nodes.sleep(170_000);
    deepEqual(stallWarnings(nodes), []);
    await expectProblem(nodes, "ada", "queue-stalled", /no job is running, although .* has a worker/);
    await queue.pause();
    await expectResolved(nodes, "ada", "queue-stalled", 2_000);
  },
  SEEDS,
);

scenario(
  "a long job is shown but is no problem, even next to earlier waits for a lock, or when it is cancelled",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes);
    const queue = bob.network.collections.join("shop", { expect: 3 }).collection(Tickets);
    const [own, other] = [ada, bob].map(({ network }) =>
      network.collections.join("venue", { expect: 2 }).collection(Seating),
    );
    await Promise.all([ada.locks.acquire("primary"), own?.acquire("primary")]);
    for (const locks of [bob.locks, bob.locks, other, other]) locks?.acquire("primary").catch(() => undefined);
    await nodes.sleep(1_000);
    const held = new Held();
    queue.work(held.handler);
    for (const id of ["film-1", "film-2", "film-3"]) await queue.add("v", { id });
    await nodes.sleep(LONG_MS);
    match((await statusCommand(nodes)()).text, /^shop\/tickets +3 min +film-1 +bob +3 min$/m);
    await queue.cancel("film-1");
    await nodes.sleep(10_000);
    held.at(0).resolve();
    await nodes.sleep(10_000);
    deepEqual(stallWarnings(nodes), []);
  },
  SEEDS,
);

scenario(
  "a standby's wait for a lock is no problem if it starts during a long job, in any group",
  async (nodes) => {
    const { ada, bob } = await startShop(nodes);
    const queue = bob.network.collections.join("shop", { expect: 3 }).collection(Tickets);
    const [own, other] = [ada, bob].map(({ network }) =>
      network.collections.join("venue", { expect: 2 }).collection(Seating),
    );
    await Promise.all([ada.locks.acquire("primary"), own?.acquire("primary")]);
    const held = new Held();
    queue.work(held.handler);
    for (const id of ["film-1", "film-2"]) await queue.add("v", { id });
    await nodes.sleep(1_000);
    for (const locks of [bob.locks, other]) locks?.acquire("primary").catch(() => undefined);
    await nodes.sleep(LONG_MS);
    match((await statusCommand(nodes)()).text, /^shop\/tickets +3 min +film-1 +bob +3 min$/m);
    deepEqual(stallWarnings(nodes), []);
    held.at(0).resolve();
  },
  SEEDS,
);

scenario(
  "jobs behind a pause, a key or a limit do not count, and neither do those behind saved progress or postponed jobs",
  async (nodes) => {
    const shop = await voter(nodes, "ada");
    const locks = shop.collection(Seating);
    await locks.acquire("derby");
    const waitForLock = () => locks.run("derby", () => {});
    const open = async (name: string, options: object = {}, key?: string) => {
      const queue = shop.collection(defineQueue<string>(name, options));
      await queue.addMany(times(3, () => ({ value: "v", key })));
      return queue;
    };
    const paused = await open("paused");
    paused.work(waitForLock);
    (await open("keyed", { limitPerKey: { running: 1 } }, "same")).work(waitForLock, { concurrency: 3 });
    (await open("limited", { limit: { running: 1 } })).work(waitForLock, { concurrency: 3 });
    (await open("slow", { limit: { rate: { count: 1, perMs: 3_600_000 } } })).work(() => {});
    (await open("saving")).work(async (job) => {
      void waitForLock().catch(() => undefined);
      while (!job.signal.aborted) await Promise.all([job.save("unchanged"), nodes.sleep(60_000)]);
    });
    (await open("polling")).work(async (job) => {
      await nodes.sleep(20_000);
      throw job.postpone(1_000);
    });
    await paused.pause();
    await nodes.sleep(2 * LONG_MS);
    deepEqual(nodes.network("ada").status().problems, []);
    doesNotMatch(nodes.network("ada").metrics(), /^mosaik_queue_stalled_seconds.* [1-9]/m);
  },
  SEEDS,
);

scenario(
  "the time without a quorum does not count",
  async (nodes) => {
    const { ada } = await startShop(nodes);
    const queue = ada.network.collections.join("shop", { expect: 3 }).collection(Tickets);
    queue.work(new Held().handler, { attemptTimeoutMs: 1_000, leaseMs: 3_600_000 });
    await queue.addMany(times(2, () => ({ value: "v" })));
    await nodes.sleep(10_000);
    nodes.cut(["ada"], ["bob", "cyd"]);
    nodes.cut(["bob"], ["cyd"]);
    await nodes.sleep(LONG_MS);
    nodes.heal();
    await nodes.sleep(150_000);
    deepEqual(stallWarnings(nodes), []);
    await expectProblem(nodes, "ada", "queue-stalled", /no job is running/);
  },
  SEEDS,
);
