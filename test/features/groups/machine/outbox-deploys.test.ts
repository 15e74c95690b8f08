// Deploys that add a queue to `emits`, or change what a command emits.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineMachine, defineQueue, deliverJobs, emit } from "../../../../src/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { halted } from "../bookings-kit.ts";
import { loggersOf, Mails, serviceOf, shop, workOn } from "../outbox-kit.ts";

const SKIPPED = /`emit` added no job to queue `mails`/;

/** All voters but `cyd` have a new build. The group has used `mail`, but not `audit`. */
async function almostUpgraded(nodes: Nodes, isCydDown = false) {
  const { start, startAll, deploy } = serviceOf(nodes, 3);
  await (await startAll(shop({ version: 1 }))).execute({ mail: "old" });
  if (isCydDown) await nodes.network("cyd").close();
  return { ada: await deploy("ada", shop()), bob: await deploy("bob", shop()), start, deploy };
}

scenario("`emit` warns once and not in a replay, until the last voter has the new queue", async (nodes) => {
  const { ada, start, deploy } = await almostUpgraded(nodes);
  deepEqual(loggersOf(nodes, SKIPPED), []);
  for (const mail of ["one", "two"]) {
    equal((await ada.execute({ mail })).result, false);
    await nodes.sleep(1_000);
  }
  await (await deploy("bob", shop())).compact();
  equal((await (await deploy("bob", shop({ version: 1 }))).query("count")).result, 3);
  for (const name of ["bob", "observer"]) await deploy(name, shop());
  deepEqual(loggersOf(nodes, SKIPPED), ["ada", "bob"]);
  equal((await (await start("cyd", shop())).execute({ mail: "three" })).result, true);
});

scenario("the first command after a sole voter's deploy emits to the new queue", async (nodes) => {
  const { start, deploy } = serviceOf(nodes, 1);
  await (await deploy("ada", shop({ version: 1 }))).execute({ mail: "old" });
  equal((await (await start("ada", shop())).execute({ mail: "first" })).result, true);
});

scenario("an idle group switches to a new queue without a command", async (nodes) => {
  const { deploy } = await almostUpgraded(nodes);
  await deploy("cyd", shop());
  equal(nodes.network("cyd").status().groups[0]?.version, 2);
});

scenario("a version that adds no queue keeps its delay", async (nodes) => {
  const { deploy } = serviceOf(nodes, 1);
  await (await deploy("ada", shop())).execute({ mail: "old" });
  await (await deploy("ada", shop({ version: 3 }))).execute("confirm");
  equal((await (await deploy("ada", shop())).query("count")).result, 2);
});

for (const holder of ["cyd", "observer"])
  scenario(
    `a new command that may emit waits for an ${holder === "cyd" ? "unreachable voter" : "older observer"}, and then fails`,
    async (nodes) => {
      const { ada, bob, deploy } = await almostUpgraded(nodes, holder === "cyd");
      // As for any version, an observer counts while it is connected to the leader, which it is for a while after a strong read.
      const observer = holder === "observer" ? await deploy(holder, shop({ version: 1 })) : undefined;
      const members = [nodes.network(holder).peerId];
      await observer?.query("count");
      if (observer !== undefined) await deploy("cyd", shop());
      await nodes.sleep(2_000);
      await observer?.query("count");
      const startMs = nodes.nowMs();
      const calls = [ada, bob].map(async (group) => {
        const [first, next] = [group.execute({ audit: "held" }), group.execute({ mail: "behind it" })];
        await rejects(first, ({ code, outcome, details }) => {
          deepEqual([code, outcome, details.members], ["command-unsupported", "not-applied", members]);
          return nodes.nowMs() - startMs >= 5_000;
        });
        equal((await next).result, false);
      });
      await Promise.all(calls);
      await nodes.sleep(6_000);
      await observer?.query("count");
      const waiting = ada.execute({ audit: "first" });
      await nodes.sleep(500);
      equal(nodes.network("ada").status().groups[0]?.version, 1);
      await deploy(holder, shop());
      equal((await waiting).result, true);
    },
  );

scenario("a new command waits for the last voter of the deploy, whose previous build lacked it", async (nodes) => {
  const { startAll, deploy } = serviceOf(nodes, 3);
  await startAll(defineMachine("shop", { state: () => ({ count: 0 }), commands: {} }));
  const groups = [await deploy("ada", shop()), await deploy("bob", shop())];
  await nodes.network("cyd").close();
  await nodes.sleep(500);
  const calls = Promise.all(groups.map(async (group) => (await group.execute({ mail: "first" })).result));
  const [results] = await Promise.all([calls, nodes.sleep(500).then(() => deploy("cyd", shop()))]);
  deepEqual(results, [true, true]);
});

scenario("a forgotten `version` and a removed queue are named, and a rollback undoes both", async (nodes) => {
  const { start, deploy } = serviceOf(nodes, 1);
  await (await deploy("ada", shop({ emits: [Mails] }))).execute({ mail: "kept" });
  await start("observer", shop());
  await nodes.within(
    30_000,
    nodes.until(() => loggersOf(nodes, /increase `version`, because `emits` has changed/).length > 0),
  );
  await nodes.network("observer").close();
  await start("ada", shop());
  await expectProblem(nodes, "ada", "ended", /increase `version`, because `emits` has changed/);
  await start("ada", shop({ version: 3, emits: [] }));
  await expectProblem(nodes, "ada", "ended", /queue `mails`, which this build does not list: keep it in `emits`/);
  equal((await (await deploy("ada", shop({ emits: [Mails] }))).query("count")).result, 1);
  expectErrors(
    nodes,
    ...nodes.log
      .filter(({ level, message }) => level === "error" && /`emits`/.test(message))
      .map(({ message }) => message),
  );
});

scenario("a member whose replay has changed a message delivers the old one", async (nodes) => {
  const { start, deploy } = serviceOf(nodes, 1);
  await (await deploy("ada", shop())).execute({ mail: "ada" });
  const changed = await start("ada", shop({ suffix: "!" }));
  const { jobs, values } = workOn(nodes, "ada");
  deliverJobs(changed, jobs, Mails);
  await changed.execute({ mail: "bob" });
  await nodes.sleep(5_000);
  deepEqual([values, loggersOf(nodes, /state in `mosaik:outbox`/)], [["ada", "bob!"], ["ada"]]);
});

scenario("after a crash, a member whose replay has changed a message halts, and delivers nothing", async (nodes) => {
  const { start, deploy, crash } = serviceOf(nodes, 1);
  await (await deploy("ada", shop())).execute({ mail: "ada" });
  await nodes.sleep(1_000);
  crash("ada");
  const changed = await start("ada", shop({ suffix: "!" }));
  const early = workOn(nodes, "ada");
  deliverJobs(changed, early.jobs, Mails);
  await halted(nodes, changed, /state in `mosaik:outbox`/);
  await nodes.sleep(15_000);
  const group = await deploy("ada", shop());
  const { jobs, values } = workOn(nodes, "ada");
  deliverJobs(group, jobs, Mails);
  await nodes.sleep(5_000);
  deepEqual([early.values, values], [[], ["ada"]]);
});

scenario("a member whose replay has only reordered the keys of a message keeps serving", async (nodes) => {
  const Letters = defineQueue<object>("letters");
  const sending = (letter: object) =>
    defineMachine("shop", {
      state: () => ({ count: 0 }),
      emits: [Letters],
      commands: { mail: (state, _: string, context) => emit(context, Letters, letter) && ++state.count },
      queries: { count: ({ count }) => count },
    });
  const { deploy, crash } = serviceOf(nodes, 1);
  await (await deploy("ada", sending({ to: "bob", id: 7 }))).execute({ mail: "one" });
  await deploy("ada", sending({ id: 7, to: "bob" }));
  deepEqual(loggersOf(nodes, /gave a different/), []);
  // Without the saved state, only a digest is left, which cannot show what differs.
  crash("ada");
  const group = await deploy("ada", sending({ id: 7, to: "bob" }));
  equal((await group.query("count")).result, 1);
  await expectProblem(nodes, "ada", "history-changed", /state in `mosaik:outbox`/);
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
});

scenario("the comparison of replicas repairs a member whose messages differ", async (nodes) => {
  const { startAll, deploy } = serviceOf(nodes, 3);
  await startAll(shop());
  const odd = await deploy("cyd", shop({ suffix: "!" }));
  await odd.execute({ mail: "ada" });
  await nodes.sleep(30_000);
  ok(loggersOf(nodes, /is fetching theirs/).includes("cyd"));
  const { jobs, values } = workOn(nodes, "cyd");
  deliverJobs(odd, jobs, Mails);
  await nodes.sleep(8_000);
  deepEqual(values, ["ada"]);
  expectErrors(
    nodes,
    ...nodes.log
      .filter(({ level, message }) => level === "error" && /differ|diverge/.test(message))
      .map(({ message }) => message),
  );
});
