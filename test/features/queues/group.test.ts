// Queues in a group of three, on virtual time.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineMap, defineQueue } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { three } from "../collections/members.ts";
import { soon } from "./setup.ts";

const NAMES = ["ada", "bob", "cyd"];
const Jobs = defineQueue<number, number>("jobs");

scenario("every job counts once, although a worker is killed while it has some", async (nodes) => {
  const groups = await three(nodes);
  const victim = groups.findIndex((group) => !group.isLeader);
  const survivor = groups[(victim + 1) % 3] as (typeof groups)[0];
  const Sums = defineMap<string, number>("sums");
  const workedOn = new Set<number>();
  for (const [at, group] of groups.entries()) {
    const sums = group.collection(Sums);
    group.collection(Jobs).work(
      async (job) => {
        workedOn.add(at);
        await nodes.sleep(20);
        return job.finish((on) => {
          on(sums).increment("all", job.value);
          return job.value;
        });
      },
      { concurrency: 4 },
    );
  }
  const jobs = survivor.collection(Jobs);
  await jobs.addMany(Array.from({ length: 100 }, (_, value) => ({ value })));
  await nodes.sleep(50);
  nodes.kill(NAMES[victim] as string);
  await nodes.within(
    25_000,
    survivor.when.matches(() => jobs.counts.done === 100),
  );
  equal(survivor.collection(Sums).get("all"), 4_950);
  equal(workedOn.size, 3);
  ok([...jobs.jobs("done")].some(({ attempts, failure }) => attempts === 2 && failure?.reason === "worker-lost"));
  equal(await jobs.run(7), 7);
});

scenario("a closing network lets its jobs finish for five seconds, and hands back the rest", async (nodes) => {
  const [ada, bob] = await three(nodes);
  const jobs = bob.collection(Jobs);
  const own = ada.collection(Jobs);
  let started = 0;
  own.work(
    async ({ value, signal }) => {
      started++;
      await nodes.sleep(1_000);
      if (value === 1) return (await own.add(3, { id: "next" })).position;
      return new Promise<number>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    },
    { concurrency: 2 },
  );
  await jobs.addMany([1, 2].map((value) => ({ value, id: `${value}` })));
  await soon(nodes, () => started === 2);
  await nodes.within(7_000, nodes.network("ada").close());
  await bob.sync();
  const states = ["1", "2", "next"].map((id) => [jobs.get(id)?.state, jobs.get(id)?.attempts]);
  deepEqual(states, [
    ["done", 1],
    ["waiting", 0],
    ["waiting", 0],
  ]);
  deepEqual(jobs.workers, []);
});
