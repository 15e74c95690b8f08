import { deepEqual, equal, rejects } from "node:assert/strict";
import { collectionsMachine } from "../../../src/collections/index.ts";
import { attachRuntime, runtimeOf, THIS_CODE } from "../../../src/groups/index.ts";
import { defineList, defineMap, defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { countsOf, soon } from "./setup.ts";

/** The state machine of 0.2.0, as far as other members can tell. `npm run test:upgrade -- 0.2.0` uses the real one. */
const Older = attachRuntime({ ...collectionsMachine() }, { ...runtimeOf(collectionsMachine()), version: 1 });

scenario(
  "a group with a member of 0.2.0 rejects jobs and keeps serving, and handles start after the upgrade",
  async (nodes) => {
    const code = { ...THIS_CODE, settleMs: 2_000 };
    const join = async (name: string) => (await nodes.start(name, { code })).collections.join("shop", { expect: 3 });
    const group = await join("ada");
    const [jobs, sums] = [
      group.collection(defineQueue<string>("jobs")),
      group.collection(defineMap<string, number>("sums")),
    ];
    const events = group.collection(defineList<string>("events"));
    const seen = new Set<string>();
    jobs.work(({ value }) => void seen.add(value));
    jobs.schedule("tick", 1_000, "scheduled");
    jobs.follow(events);
    const unsupported = {
      code: "command-unsupported",
      outcome: "not-applied",
      message: /Upgrade all members to mosaik 0\.3\.0/,
    };
    const early = rejects(jobs.add("early"), unsupported);
    await join("bob");
    (await nodes.start("cyd", { code })).groups.join("shop", { machine: Older, expect: 3 });
    await early;
    for (const call of [
      () => jobs.add("x"),
      () => jobs.addMany([{ value: "x" }]),
      () => jobs.run("x"),
      () => jobs.cancel("x"),
      () => jobs.retry("x"),
      () => jobs.delete("x"),
      () => jobs.clear(),
      () => jobs.pause(),
      () => group.transaction((on) => void [on(sums).increment("n"), on(jobs).add("x")]),
    ])
      await rejects(call, unsupported, `${call}`);
    await nodes.within(100, jobs.work(() => {}).close());
    await events.push("followed");
    await nodes.sleep(3_000);
    equal((await sums.increment("n")).result, 1);
    deepEqual([seen.size, countsOf(jobs), jobs.workers], [0, {}, []]);
    equal(
      nodes.log.filter(({ level, message }) => level === "warn" && /job queues are waiting/.test(message)).length,
      1,
    );

    await nodes.network("cyd").close();
    await join("cyd");
    await soon(nodes, () => seen.size === 2, 15_000);
    await jobs.run("added");
    deepEqual([...seen].sort(), ["added", "followed", "scheduled"]);
  },
);
