// Workers next to the real code of 0.3.0. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { THIS_CODE } from "../../../src/groups/index.ts";
import type { AddTrace } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/sim/sim-disk.ts";
import { defineMap, defineQueue, releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { outcomeOf, soon, times } from "./setup.ts";

const release = await releaseOf("0.3.0");
const Jobs = defineQueue<string, unknown>("jobs");
const Finishes = defineMap<string, number>("finishes");

scenario("the release reads the failures of this code, whose traced jobs it runs", async (nodes) => {
  const inject = (message: unknown): void => {
    (message as AddTrace).traceContext.traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  };
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 2 });
  const old = (await nodes.start("bob", { create: release.createNode })).collections.join("shop", { expect: 2 });
  const [jobs, oldJobs] = [group.collection(Jobs), old.collection(Jobs)];
  subscribe("tracing:mosaik.add:start", inject);
  try {
    await jobs.add("before the version is known");
    await jobs.addMany([{ value: "x" }]);
    await group.transaction((on) => on(jobs).add("x"));
    const worker = oldJobs.work(() => "old");
    equal(await jobs.run("x"), "old");
    await worker.close();
  } finally {
    unsubscribe("tracing:mosaik.add:start", inject);
  }
  jobs.work(() => Promise.reject(Object.assign(new Error("down"), { code: "E_BUSY", status: 503 })), { attempts: 1 });
  equal(
    await outcomeOf(oldJobs.run("x", { id: "x" }).catch((error) => error.message)),
    "job `x` of `jobs` failed (error): down (job-failed)",
  );
  await group.sync();
  const { code, status, ...known } = jobs.get("x")?.failure ?? {};
  deepEqual([code, status, oldJobs.get("x")?.failure, oldJobs.counts.done], ["E_BUSY", 503, known, 4]);
});

scenario("a rolling upgrade with running workers counts every `finish` once", async (nodes) => {
  const disks = new Map<string, SimDisk>();
  const start = async (name: string, isOld: boolean) => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const build = isOld ? { create: release.createNode } : { code: { ...THIS_CODE, settleMs: 2_000 } };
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
  while ((await outcomeOf(jobs.add("x", { attempts: 2 }))) === "command-unsupported") await nodes.sleep(500);
  equal(jobs.counts.waiting > 1, true, "the group has moved to version 3 under load");
  await soon(nodes, () => jobs.counts.done === 1_201, 60_000);
  deepEqual([finishes.size, new Set(finishes.values())], [1_201, new Set([1])]);
});
