// What a command emits becomes exactly one job.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import {
  type ApplyContext,
  defineClassMachine,
  defineQueue,
  deliverJobs,
  dropMessages,
  emit,
} from "../../../../src/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { simulate } from "../../../support/simulate.ts";
import { backUpAll, collect } from "../../sqlite/backup-kit.ts";
import { Audits, Mails, serviceOf, shop, workOn } from "../outbox-kit.ts";

type Backups = { shop?: Uint8Array[]; jobs?: Uint8Array[] };

const numbered = (length: number): string[] => Array.from({ length }, (_, at) => `${at}`);
const mails = (count: number) => numbered(count).map((mail) => ({ mail }));
const metricsOf = (nodes: Nodes): string => nodes.network("ada").metrics();

scenario("a class emits from its first command on, sets a timer, and never sees an acknowledgement", async (nodes) => {
  const create = () => ({
    apply: ({ at }: { at: number }, context: ApplyContext) => emit(context, Mails, `${at}`, { at }),
    query: () => 0,
  });
  const network = await nodes.start("ada");
  const group = network.groups.join("shop", {
    machine: defineClassMachine("shop", create, { commands: "unnamed", emits: [Mails] }),
    expect: 1,
  });
  const watch = group.watch()[Symbol.asyncIterator]();
  const at = network.clock.nowMs() + 10_000;
  equal((await group.execute({ at })).result, true);
  const { jobs, values } = workOn(nodes, "ada");
  throws(() => deliverJobs(group, jobs, Audits), /lists queue `audits` in `emits`/);
  throws(() => deliverJobs({} as never, jobs, Mails), /`network.groups.join`/);
  const delivery = deliverJobs(group, jobs, Mails);
  await nodes.within(
    12_000,
    nodes.until(() => values.length > 0),
  );
  ok(network.clock.nowMs() >= at);
  equal((await group.execute({ at })).position, 3);
  deepEqual([(await watch.next()).value.position, (await watch.next()).value.position], [1, 3]);
  await group.close();
  await delivery.closed;
});

scenario("a message that no member delivers shows in a metric, and after a minute as a problem", async (nodes) => {
  const group = await serviceOf(nodes, 1).deploy("ada", shop());
  await group.execute({ mail: "ada" });
  match(metricsOf(nodes), /^mosaik_group_outbox_messages\{.*queue="mails".*\} 1$/m);
  match(metricsOf(nodes), /^mosaik_group_outbox_bytes\{.*\} 262$/m);
  match(metricsOf(nodes), /^mosaik_group_outbox_max_bytes\{.*\} 16777216$/m);
  await nodes.sleep(50_000);
  deepEqual(nodes.network("ada").status().problems, []);
  await expectProblem(nodes, "ada", "outbox-backlog", /1 undelivered message for queue `mails`: call `deliverJobs`/);
  ok(nodes.network("ada").status().ready);
  deliverJobs(group, workOn(nodes, "ada").jobs, Mails);
  await expectResolved(nodes, "ada", "outbox-backlog");
  match(metricsOf(nodes), /^mosaik_group_outbox_bytes\{.*\} 0$/m);
});

scenario("an abandoned queue is reported early, stops its commands at the limit, and can be dropped", async (nodes) => {
  const { deploy } = serviceOf(nodes, 1);
  let group = await deploy("ada", shop({ maxOutboxBytes: 10_000 }));
  await group.executeMany([{ audit: "kept" }, ...mails(10)]);
  await nodes.within(
    2_000,
    expectProblem(nodes, "ada", "outbox-backlog", /^[^\n]*`mails`.* 26% of `maxOutboxBytes`[^\n]*$/),
  );
  await group.executeMany(mails(30));
  const message = /40 undelivered messages for queue `mails`: call `deliverJobs`.*`dropMessages`/;
  await rejects(group.execute({ mail: "more" }), { code: "group-full", outcome: "not-applied", message });
  deepEqual([await dropMessages(group, Mails), await dropMessages(group, Mails)], [40, 0]);
  await group.execute({ mail: "new" });
  group = await deploy("ada", shop());
  const [mailing, auditing] = [workOn(nodes, "ada"), workOn(nodes, "ada", Audits)];
  for (const queue of [Mails, Audits]) deliverJobs(group, mailing.jobs, queue);
  await nodes.sleep(5_000);
  deepEqual([mailing.values, auditing.values, nodes.network("ada").status().problems], [["new"], ["kept"], []]);
});

scenario("a full queue and a full outbox drain once a worker that calls `execute` starts", async (nodes) => {
  const Small = defineQueue<string>("mails", { maxBytes: 4_096, keepDoneMs: 0 });
  const group = await serviceOf(nodes, 1).deploy("ada", shop({ maxOutboxBytes: 2_000 }));
  const jobs = nodes.network("ada").collections.join("jobs", { expect: 1 });
  deliverJobs(group, jobs, Small);
  await group.executeMany(mails(40));
  const stuck = /group `shop` cannot deliver a message of the command at position \d+ to `jobs\/mails`/;
  await expectProblem(nodes, "ada", "outbox-stuck", stuck);
  await rejects(group.execute({ mail: "more" }), { code: "group-full" });
  const done: string[] = [];
  jobs.collection(Small).work(({ value }) => group.execute("confirm").then(() => void done.push(value)));
  await nodes.within(
    60_000,
    nodes.until(() => done.length === 40),
  );
  await expectResolved(nodes, "ada", "outbox-stuck");
  deepEqual(done, numbered(40));
});

scenario("a higher `maxOutboxBytes` makes room in a full outbox", async (nodes) => {
  const { deploy } = serviceOf(nodes, 1);
  const before = await deploy("ada", shop({ maxOutboxBytes: 2_000 }));
  await before.executeMany(mails(40));
  await rejects(before.execute({ mail: "more" }), { code: "group-full" });
  const after = await deploy("ada", shop({ maxOutboxBytes: 100_000 }));
  for (const mail of ["more", "and more"]) await after.execute({ mail });
  equal(await dropMessages(after, Mails), 42);
});

scenario("`recover` keeps the messages of the snapshot and of the log", async (nodes) => {
  const group = await serviceOf(nodes, 3).startAll(shop());
  await group.execute({ mail: "snapshot" });
  await group.compact();
  await group.execute({ mail: "log" });
  for (const name of ["bob", "cyd"]) nodes.kill(name);
  await nodes.sleep(10_000);
  await group.recover({ acceptDataLoss: true });
  await group.execute({ mail: "new" });
  const { jobs, values } = workOn(nodes, "ada");
  deliverJobs(group, jobs, Mails);
  await nodes.sleep(40_000);
  deepEqual(values, ["snapshot", "log", "new"]);
});

scenario("a restored message keeps its key, and is not repeated to a queue that has it", async (nodes) => {
  nodes.invariants.allowRivals();
  const run = async (name: string, from: Backups, commands: { mail: string }[]) => {
    const network = await nodes.start(name, { bootstrap: [] });
    const group = network.groups.join("shop", { machine: shop(), expect: 1, from: from.shop });
    const jobs = network.collections.join("jobs", { expect: 1, from: from.jobs });
    await group.executeMany(commands);
    const undelivered = await collect(group.export());
    const { values, keys } = workOn(nodes, name);
    deliverJobs(group, jobs, Mails);
    await nodes.sleep(5_000);
    return { values, keys, undelivered, shop: await collect(group.export()), jobs: await collect(jobs.export()) };
  };
  // The queue's group remembers the keys of only 100 messages.
  const first = await run("first", {}, mails(105));
  const again = await run("again", { shop: first.undelivered }, [{ mail: "0" }]);
  deepEqual([again.keys.slice(0, -1), new Set(again.keys).size], [first.keys, 106]);
  deepEqual((await run("older-shop", { shop: first.undelivered, jobs: first.jobs }, [{ mail: "new" }])).values, [
    "new",
  ]);
  await run("older-queue", { shop: first.shop }, [{ mail: "new" }]);
  await expectProblem(nodes, "older-queue", "outbox-lost", /lacks 105 .* group `shop`.* latest commands/);
});

scenario("a group that starts from an older disk delivers the new messages of reused positions", async (nodes) => {
  await nodes.start("queue");
  const { values } = workOn(nodes, "queue");
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const run = async (mail: string, afterMs: number) => {
    const network = await nodes.start("ada", { disk, hasUnseenHistory: true });
    const group = network.groups.join("shop", { machine: shop(), expect: 1 });
    deliverJobs(group, network.collections.join("jobs", { leadership: "observer", storage: "memory" }), Mails);
    await nodes.sleep(afterMs);
    const { position } = await group.execute({ mail });
    await nodes.sleep(5_000);
    await network.close();
    return position;
  };
  await run("first", 0);
  const copy = disk.copy();
  const position = await run("forgotten", 3_000);
  disk.putBack(copy);
  equal(await run("new", 2_000), position);
  deepEqual(values, ["first", "forgotten", "new"]);
});

it("`backup --all` keeps a message that is emitted between the backups of the two groups", () =>
  simulate(
    async (sim) => {
      const start = async (name: string, from: Backups) => {
        const node = await sim.node(name, { bootstrap: [] });
        const jobs = node.network.collections.join("jobs", { expect: 1, from: from.jobs });
        const group = node.network.groups.join("shop", { machine: shop(), expect: 1, from: from.shop });
        deliverJobs(group, jobs, Mails);
        const send = (mail: string) => group.execute({ mail }).then(() => sim.sleep(2_000));
        await send(name);
        return { node, jobs, send };
      };
      asStorySim(sim).allowRivals();
      const { node, send } = await start("first", {});
      const { jobs } = await start(
        "restored",
        await backUpAll(sim, node, { afterSave: (name) => send(`after ${name}`) }),
      );
      const values: string[] = [];
      jobs.collection(Mails).work(({ value }) => void values.push(value));
      await sim.sleep(2_000);
      deepEqual(values, ["first", "after jobs", "restored"]);
    },
    { seeds: 1 },
  ));
