// `save` and `finish` when the node has no room to send, and when nothing awaits them.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { type CollectionGroup, defineList, defineMap, defineQueue, MosaikError } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { countsOf, Held, local, observer, outcomeOf, soon, summary, times, voter } from "./setup.ts";

const Jobs = defineQueue<string, unknown>("jobs");
const Sums = defineMap<string, number>("sums");
const TOO_LARGE = "x".repeat(LIMITS.jobResultBytesMax + 1);

/** Fills the node's window with other writes. */
function flood(group: CollectionGroup): Promise<unknown> {
  const noise = group.collection(defineMap<number, number>("noise"));
  return Promise.allSettled(times(LIMITS.windowEntriesMax, (at) => noise.set(at % 8, at)));
}

scenario("more handlers than the window holds finish together, and leave room for other writes", async (nodes) => {
  const group = await voter(nodes, "ada");
  const [jobs, sums] = [group.collection(Jobs), group.collection(Sums)];
  const [held, concurrency] = [new Held<string, unknown>(), LIMITS.windowEntriesMax + 100];
  await jobs.addMany(times(concurrency, () => ({ value: "x" })));
  jobs.work(held.handler, { concurrency, attempts: 1 });
  await soon(nodes, () => held.all.length === concurrency);
  for (const { job, resolve } of held.all) resolve(job.finish((on) => on(sums).increment("finished")));
  await sums.set("other", 1);
  await soon(nodes, () => jobs.counts.running === 0);
  deepEqual([countsOf(jobs), sums.get("finished")], [{ done: concurrency }, concurrency]);
});

scenario("calls that wait for room keep their order, and only reports without writes are merged", async (nodes) => {
  const group = await voter(nodes, "ada");
  const [jobs, sums] = [group.collection(Jobs), group.collection(Sums)];
  const seen: unknown[] = [];
  jobs.work(
    (job) => {
      void flood(group);
      for (let step = 1; step <= 100; step++) {
        const write = (on: Parameters<Parameters<typeof job.finish>[0]>[0]): void => {
          seen[step / 25 - 1] = job.progress;
          on(sums).increment("saves");
        };
        void job.save(step, step % 25 === 0 ? write : undefined);
      }
      void job.finish(() => job.progress);
    },
    { attempts: 1 },
  );
  const { position } = group;
  deepEqual([await jobs.run("x"), sums.get("saves"), seen], [100, 4, [24, 49, 74, 99]]);
  ok(group.position - position < LIMITS.windowEntriesMax + 20);
});

scenario("the wait for room ends with the attempt", async (nodes) => {
  await voter(nodes, "ada");
  const group = await observer(nodes, "bob");
  const [jobs, held] = [group.collection(Jobs), new Held<string, unknown>()];
  jobs.work(held.handler, { attemptTimeoutMs: 1_000 });
  await jobs.add("x");
  await soon(nodes, () => held.all.length === 1);
  await nodes.network("ada").close();
  void flood(group);
  const { job, resolve } = held.at(0);
  const calls = [job.save(1), job.save(2), job.finish(() => 1)].map(outcomeOf);
  deepEqual(
    await nodes.within(1_100, Promise.all(calls)),
    times(3, () => "job-failed timeout"),
  );
  resolve(undefined);
});

local("an `overloaded` that the transaction itself throws is not retried", async (shop) => {
  const jobs = shop.collection(Jobs);
  const error = MosaikError.make("overloaded", "another group is busy", {});
  const write = (): never => {
    throw error;
  };
  jobs.work((job) => job.finish(write), { attempts: 1 });
  await rejects(jobs.run("x"), /another group is busy/);
});

scenario("a failed `save` fails the attempt only if it has writes, or the handler throws its error", async (nodes) => {
  const group = await voter(nodes, "ada", { maxBytes: 1 << 20 });
  const [jobs, filler] = [group.collection(Jobs), group.collection(defineMap<number, string>("filler"))];
  const progress = "x".repeat(60_000);
  await jobs.addMany(["ignored", "invalid", "awaited", "writes"].map((id) => ({ id, value: id })));
  for (let at = 0; (await outcomeOf(filler.set(at, "x".repeat(20_000)))) !== "group-full"; ) at++;
  jobs.work(
    async (job) => {
      if (job.id === "ignored") void job.save(progress);
      else if (job.id === "invalid") void job.save(TOO_LARGE);
      else if (job.id === "awaited") await job.save(TOO_LARGE);
      else job.save(1, (on) => on(filler).set(-1, undefined as never, { ttlMs: -1 })).catch(() => {});
    },
    { attempts: 1 },
  );
  await soon(nodes, () => jobs.counts.done + jobs.counts.failed === 4);
  deepEqual(
    ["ignored", "invalid", "awaited", "writes"].map((id) => summary(jobs, id)),
    ["done 1", "done 1", "failed 1 error", "failed 1 error"],
  );
  equal(nodes.log.filter(({ level, message }) => level === "warn" && /was not saved/.test(message)).length, 1);
});

local("a late `save` stores nothing, and rejects only for a caller that awaits it", async (shop) => {
  const [jobs, sums] = [shop.collection(Jobs), shop.collection(Sums)];
  const held = new Held<string, unknown>();
  jobs.work(held.handler, { concurrency: 3, attempts: 1 });
  await jobs.addMany(["returned", "threw", "finished"].map((id) => ({ id, value: id })));
  await shop.advance(1);
  held.at(0).resolve(1);
  held.at(1).reject(new Error("down"));
  await held.at(2).job.finish(() => 1);
  await shop.advance(1);
  for (const { job } of held.all) {
    // The test runner fails on an unhandled rejection.
    void job.save(1);
    void job.save(TOO_LARGE);
    void job.save(2, (on) => on(sums).increment("late"));
    await rejects(job.save(3), /this attempt has already ended/);
  }
  await shop.advance(1);
  deepEqual([sums.size, held.all.map(({ job }) => jobs.get(job.id)?.progress)], [0, times(3, () => undefined)]);
});

scenario("every warning of a worker is rate-limited", async (nodes) => {
  const jobs = (await voter(nodes, "ada")).collection(Jobs);
  const fail = (): never => {
    throw new Error("down");
  };
  jobs.work(
    (job) => {
      void job.save(TOO_LARGE);
      void nodes.sleep(5).then(() => void job.save(1, () => {}));
      return job.attempt === 1 ? fail() : 1;
    },
    { concurrency: 10, backoffMs: fail, onFailed: fail, onCompleted: fail },
  );
  await jobs.addMany(times(50, () => ({ value: "x" })));
  await soon(nodes, () => jobs.counts.done === 50, 5_000);
  const warnings = nodes.log.filter(({ level, fields }) => level === "warn" && fields["queue"] === "jobs");
  deepEqual([warnings.length, new Set(warnings.map(({ message }) => message)).size], [6, 6]);
});

scenario(
  "saves with writes share round trips, and keep their order through a full window and conflicts",
  async (nodes) => {
    const other = (await voter(nodes, "ada")).collection(Sums);
    const group = await observer(nodes, "bob");
    const [jobs, sums, steps] = [
      group.collection(Jobs),
      group.collection(Sums),
      group.collection(defineList<number>("steps")),
    ];
    let floods = 0;
    nodes.slownessUs = 5_000;
    jobs.work(
      async (job) => {
        const saves = times(500, (step) =>
          job.save(step, (on) => {
            if (step === 100 && floods++ === 0) queueMicrotask(() => void flood(group));
            if (step === 300) on(sums).set("copy", sums.get("busy") ?? 0);
            on(steps).push(step);
          }),
        );
        await Promise.all(saves);
        return job.progress;
      },
      { attempts: 1, attemptTimeoutMs: 2_000 },
    );
    const running = jobs.run("x");
    for (let round = 0; round < 100; round++) await other.increment("busy").then(() => nodes.sleep(2));
    deepEqual([await running, [...steps]], [499, times(500, (step) => step)]);
  },
);
