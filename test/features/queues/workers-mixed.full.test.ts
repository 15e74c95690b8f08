// Workers next to the real code of the previous release. It needs the git history.
import { deepEqual, ok } from "node:assert/strict";
import { SimDisk } from "../../../src/storage/sim/sim-disk.ts";
import { defineMap, defineQueue, latestRelease } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { soon, times } from "./setup.ts";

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
