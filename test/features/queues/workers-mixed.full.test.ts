// Workers next to the real code of the previous release. It needs the git history.
import { deepEqual, ok, rejects } from "node:assert/strict";
import { SimDisk } from "../../../src/storage/sim/sim-disk.ts";
import { defineMap, defineQueue, latestRelease } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { soon, summary, times } from "./setup.ts";

const release = await latestRelease();
const Jobs = defineQueue<string, unknown>("jobs");
const Finishes = defineMap<string, number>("finishes");

scenario("a rolling upgrade with running workers counts every `finish` once", async (nodes) => {
  const disks = new Map<string, SimDisk>();
  const start = async (name: string, isOld: boolean) => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const build = isOld ? { create: release.createNode } : {};
    const group = (await nodes.start(name, { disk, ...build })).collections.join("shop", { expect: 3 });
    const [jobs, finishes] = [group.collection(Jobs), group.collection(Finishes)];
    jobs.work(
      async (job) => {
        await nodes.sleep(300);
        await job.save(1);
        await job.finish((on) => on(finishes).increment(job.id));
      },
      { concurrency: 4 },
    );
    return { group, jobs, finishes };
  };
  let last = await start("ada", true);
  for (const name of ["bob", "cyd"]) await start(name, true);
  await last.jobs.addMany(times(1_200, () => ({ value: "x" })));
  for (const name of ["ada", "bob", "cyd"]) {
    await nodes.sleep(1_000);
    last = await start(name, false);
    await last.group.when.online();
  }
  const { jobs, finishes } = last;
  ok(jobs.counts.waiting > 0, "the whole upgrade was under load");
  await soon(nodes, () => jobs.counts.done === 1_200, 60_000);
  deepEqual([finishes.size, new Set(finishes.values())], [1_200, new Set([1])]);
});

scenario("next to the previous release, a failed job fails its dependents, and all members agree", async (nodes) => {
  const Hooks = defineQueue<string, unknown>("hooks", { limitPerKey: { running: 5 } });
  const join = async (name: string, build = {}) =>
    (await nodes.start(name, build)).collections.join("shop", { expect: 3 });
  const [old, own] = [await join("ada", { create: release.createNode }), await join("bob")];
  const [jobs, hooks] = [own.collection(Jobs), own.collection(Hooks)];
  const after = [{ queue: "jobs", id: "charge" }];
  const early = [jobs.add("x", { runAfterFailure: true }), jobs.addMany([{ value: "x", runAfterFailure: true }])];
  await join("cyd");
  await Promise.all(early.map((call) => rejects(call, { code: "command-unsupported", message: /needs version 6/ })));
  await rejects(
    own.transaction((on) => void on(jobs).add("x", { runAfterFailure: true })),
    { code: "command-unsupported" },
  );
  await jobs.addMany([
    { value: "x", id: "charge" },
    { value: "x", id: "ship", after },
  ]);
  await hooks.addMany(["refused", "next"].map((id) => ({ value: id, id, key: "tenant" })));
  jobs.work(({ id }) => (id === "charge" ? Promise.reject(new Error("down")) : undefined), { attempts: 1 });
  hooks.work(() => Promise.reject(new Error("down")), { backoffMs: 60_000 });
  await nodes.sleep(1_000);
  await jobs.retry("ship");
  await nodes.sleep(1_000);
  for (const group of [old, own]) {
    const seen = [summary(group.collection(Jobs), "ship"), summary(group.collection(Hooks), "next")];
    deepEqual(seen, ["failed 1 dependency-failed", "waiting 0"]);
  }
});
