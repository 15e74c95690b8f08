// Handlers whose calls are refused during a deploy.
import { deepEqual, equal, ok } from "node:assert/strict";
import { mosaikError } from "../../../src/env/index.ts";
import { defineMachine, type Job, Rejection } from "../../../src/index.ts";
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
  client.collection(Jobs).work(({ id }) => orders.execute({ paid: id }).then(() => {}), { attempts: 2 });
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
  jobs.work(({ value }) => Promise.reject(THROWN[value]?.()), { attempts: 2, onFailed });
  await sleep(20_000);
  const states = group.collection(Jobs);
  const expected = ["circular", "lookalike", "once", "rejection"];
  deepEqual([...failed].sort(), expected);
  deepEqual(Array.from(states.jobs("failed"), ({ id }) => id).sort(), expected);
  for (const id of ["direct", "wrapped", "otherCopy"]) equal(summary(states, id), "delayed 0");
});

parity("a refusal does not use up the last of several attempts", async (from, { group, soon }) => {
  const thrown = [new Error("first"), unsupported()];
  await from.collection(Jobs).add("a", { id: "a", attempts: 2 });
  from.collection(Jobs).work(() => (thrown.length > 0 ? Promise.reject(thrown.shift()) : "done"));
  await soon(() => summary(group.collection(Jobs), "a") === "done 2 error", 5_000);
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
