// Handlers whose calls are refused during a deploy.
import { deepEqual, equal, ok } from "node:assert/strict";
import { mosaikError } from "../../../src/env/index.ts";
import { defineMachine, type Job, type JobOptions, Rejection, type WorkOptions } from "../../../src/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { expectErrors, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { nodesThatLogged } from "../../support/groups/redeploy.ts";
import { openTestedClient } from "../client/built.ts";
import { Jobs, token } from "../client/setup.ts";
import { local, observer, soon, summary, voter } from "../queues/setup.ts";
import { parity } from "./kit.ts";

const POSTPONED = /jobs are postponed/;
const unsupported = (): Error => mosaikError("command-unsupported", "upgrade first", { details: { members: [] } });

const commands = { paid: (state: { paid: string[] }, id: string) => void state.paid.push(id) };
const common = {
  state: () => ({ paid: [] as string[] }),
  queries: { paid: (state: { paid: string[] }) => state.paid },
};
const OldOrders = defineMachine("orders", { ...common, commands });
const NewOrders = defineMachine("orders", { ...common, commands: { ...commands, tip: () => {} } });

/** A voter with the new build, and an observer that has halted at the new command. */
async function haltedObserver(nodes: Nodes) {
  const jobs = (await voter(nodes, "ada")).collection(Jobs);
  const orders = nodes.network("ada").groups.join("orders", { machine: NewOrders, expect: 1 });
  const group = await observer(nodes, "old");
  const halted = nodes.network("old").groups.join("orders", { machine: OldOrders, leadership: "observer" });
  await halted.when.online();
  await orders.execute("tip");
  await nodes.sleep(1_000);
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
  async function upgrade() {
    await nodes.network("old").close();
    const upgraded = await observer(nodes, "new");
    const machine = nodes.network("new").groups.join("orders", { machine: NewOrders, leadership: "observer" });
    await machine.when.online();
    return { group: upgraded, machine };
  }
  return { jobs, orders, group, halted, upgrade };
}

scenario("the jobs of a halted observer keep their attempts until it is upgraded", async (nodes) => {
  const { jobs, orders, group, halted, upgrade } = await haltedObserver(nodes);
  group.collection(Jobs).work(({ id }) => halted.execute({ paid: id }).then(() => {}));
  for (const id of ["a", "b"]) await jobs.add(id, { id });
  await nodes.sleep(60_000);
  equal(jobs.counts.failed, 0);
  deepEqual(nodesThatLogged(nodes, POSTPONED), ["old"]);
  const { group: upgraded, machine } = await upgrade();
  upgraded.collection(Jobs).work(({ id }) => machine.execute({ paid: id }).then(() => {}));
  await soon(nodes, () => jobs.counts.done === 2, 60_000);
  deepEqual([summary(jobs, "a"), summary(jobs, "b")], ["done 1", "done 1"]);
  deepEqual((await orders.query("paid")).result.sort(), ["a", "b"]);
});

scenario("so do the jobs of a client whose gateway has halted", async (nodes) => {
  const { jobs, group, halted, upgrade } = await haltedObserver(nodes);
  let gateway = simulatedGateway({ group, collections: [Jobs], machines: [halted], token });
  const [env, warnings] = [nodes.world.env("client"), [] as string[]];
  const own = { clock: env.clock, random: env.random, after: env.after.bind(env), warn: warnings.push.bind(warnings) };
  const client = openTestedClient(own, "http://127.0.0.1/", { token, fetch: (url, init) => gateway.fetch(url, init) });
  const orders = client.machine<typeof OldOrders>("orders");
  client.collection(Jobs).work(({ id }) => orders.execute({ paid: id }).then(() => {}));
  await jobs.add("a", { id: "a" });
  await nodes.sleep(90_000);
  equal(jobs.counts.failed, 0, jobs.get("a")?.failure?.message);
  equal(warnings.filter((text) => POSTPONED.test(text)).length, 1);
  await soon(nodes, () => summary(jobs, "a") === "delayed 0", 60_000);
  await gateway.close();
  const upgraded = await upgrade();
  gateway = simulatedGateway({ group: upgraded.group, collections: [Jobs], machines: [upgraded.machine], token });
  await soon(nodes, () => summary(jobs, "a") === "done 1", 90_000);
  await client.close();
  await gateway.close();
});

const THROWN: Record<string, () => unknown> = {
  direct: unsupported,
  wrapped: () => new Error("the query failed", { cause: new Error("in the driver", { cause: unsupported() }) }),
  otherCopy: () => Object.assign(new Error("halted"), { code: "machine-failed", [Symbol.for("mosaik.error")]: true }),
  lookalike: () => Object.assign(new Error("halted"), { code: "machine-failed" }),
  rejection: () => Object.assign(new Rejection("no"), { cause: unsupported() }),
  circular: () => {
    const error = new Error("again");
    return Object.assign(error, { cause: error });
  },
};

parity("only a refusal, or an error that it caused, postpones a job", async (from, { group, sleep }) => {
  const [jobs, failed] = [from.collection(Jobs), new Set<string>()];
  for (const id of Object.keys(THROWN)) await jobs.add(id, { id });
  await jobs.add("direct", { id: "once", attempts: 1 });
  const onFailed = ({ id }: Pick<Job<string>, "id">): unknown => failed.add(id);
  jobs.work(({ value }) => Promise.reject(THROWN[value]?.()), { backoffMs: 10, onFailed });
  await sleep(20_000);
  const states = group.collection(Jobs);
  const expected = ["circular", "lookalike", "once", "rejection"];
  deepEqual([...failed].sort(), expected);
  deepEqual(Array.from(states.jobs("failed"), ({ id }) => id).sort(), expected);
  for (const id of ["direct", "wrapped", "otherCopy"]) equal(summary(states, id), "delayed 0");
});

parity("a refusal does not use up the last of the default attempts", async (from, { group, soon }) => {
  const thrown = [...Array.from({ length: 4 }, () => new Error("early")), unsupported()];
  await from.collection(Jobs).add("a", { id: "a", backoffMs: 10 });
  from.collection(Jobs).work(() => (thrown.length > 0 ? Promise.reject(thrown.shift()) : "done"));
  await soon(() => summary(group.collection(Jobs), "a") === "done 5 error", 5_000);
});

const UNLIMITED = Number.POSITIVE_INFINITY;
type Retries = Pick<JobOptions, "attempts" | "backoffMs">;

/** The options of the job and of its worker, and the job's state after ten seconds of refusals. */
const STATED: Record<string, [Retries, WorkOptions, string]> = {
  "on the job": [{ attempts: 3, backoffMs: 50 }, {}, "failed 3 error"],
  "on the worker": [{}, { attempts: 3, backoffMs: 50 }, "failed 3 error"],
  "at the default's value": [{ backoffMs: 0 }, { attempts: 5 }, "failed 5 error"],
  "with a function as `backoffMs`": [{ attempts: 3 }, { backoffMs: (attempt) => attempt * 50 }, "failed 3 error"],
  "on the job of an unlimited worker": [{ attempts: 2, backoffMs: 50 }, { attempts: UNLIMITED }, "failed 2 error"],
  "without `backoffMs`": [{ attempts: 5 }, {}, "delayed 2 error"],
};

for (const [name, [ofJob, ofWorker, expected]] of Object.entries(STATED))
  parity(`a refused run uses an attempt that is stated ${name}`, async (from, { group, sleep }) => {
    const [jobs, runs, failures] = [from.collection(Jobs), [] as number[], [] as number[]];
    await jobs.add("a", { id: "a", ...ofJob });
    const onFailed = ({ attempt }: Pick<Job<string>, "attempt">): unknown => failures.push(attempt);
    jobs.work(({ attempt }) => Promise.reject(unsupported()).finally(() => runs.push(attempt)), {
      ...ofWorker,
      onFailed,
    });
    await sleep(10_000);
    equal(summary(group.collection(Jobs), "a"), expected);
    deepEqual([runs.length, failures], [group.collection(Jobs).get("a")?.attempts, runs]);
  });

for (const [name, ofJob, ofWorker] of [
  ["job", { attempts: UNLIMITED }, { attempts: 2 }],
  ["worker", {}, { attempts: UNLIMITED }],
] as const)
  parity(`a refused run uses no attempt with \`Infinity\` on the ${name}`, async (from, { group, sleep }) => {
    await from.collection(Jobs).add("a", { id: "a", ...ofJob });
    from.collection(Jobs).work(() => Promise.reject(unsupported()), ofWorker);
    await sleep(10_000);
    equal(summary(group.collection(Jobs), "a"), "delayed 0");
  });

parity("other errors keep the short waits of a job with a limit", async (from, { group, soon }) => {
  await from.collection(Jobs).add("a", { id: "a", attempts: 3 });
  from.collection(Jobs).work(() => Promise.reject(new Error("no paper")));
  await soon(() => summary(group.collection(Jobs), "a") === "failed 3 error", 5_000);
});

parity("a `Rejection` is not final as the `cause` of another error", async (from, { group, soon }) => {
  await from.collection(Jobs).add("a", { id: "a", attempts: 3, backoffMs: 10 });
  from.collection(Jobs).work(() => Promise.reject(new Error("wrapped", { cause: new Rejection("no") })));
  await soon(() => summary(group.collection(Jobs), "a") === "failed 3 error", 5_000);
});

scenario("a job with a limit runs no more often on a halted observer, and outlasts the deploy", async (nodes) => {
  const { jobs, group, halted, upgrade } = await haltedObserver(nodes);
  let runs = 0;
  group.collection(Jobs).work(async ({ id }) => {
    runs++;
    await halted.execute({ paid: id });
  });
  await jobs.add("a", { id: "a", attempts: 8 });
  await nodes.sleep(60_000);
  deepEqual([runs, summary(jobs, "a")], [4, "delayed 4 error"]);
  const { group: upgraded, machine } = await upgrade();
  upgraded.collection(Jobs).work(({ id }) => machine.execute({ paid: id }).then(() => {}));
  await soon(nodes, () => summary(jobs, "a") === "done 5 error", 60_000);
});

local("the last of three refused attempts comes an hour after the first", async (shop) => {
  const jobs = shop.collection(Jobs);
  await jobs.add("a", { id: "a" });
  jobs.work(() => Promise.reject(unsupported()), { attempts: 3 });
  const seen: string[] = [];
  for (const ms of [50_000, 20_000, 3_520_000, 20_000]) {
    await shop.advance(ms);
    seen.push(summary(jobs, "a"));
  }
  deepEqual(seen, ["delayed 1 error", "delayed 2 error", "delayed 2 error", "failed 3 error"]);
});

local("a job that is always refused fails an hour after it was due", async (shop) => {
  const jobs = shop.collection(Jobs);
  await jobs.add("a", { id: "a", delayMs: 600_000 });
  let runs = 0;
  jobs.work(() => Promise.reject(unsupported()).finally(() => runs++));
  await shop.advance(4_190_000);
  equal(summary(jobs, "a"), "delayed 0");
  ok(runs < 80, `${runs} runs`);
  await shop.advance(100_000);
  deepEqual([summary(jobs, "a"), jobs.get("a")?.failure?.code], ["failed 5 error", "command-unsupported"]);
});
