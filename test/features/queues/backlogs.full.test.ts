import { equal } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { anotherKeyGetsItsTurn, doneJobsMakeRoom } from "./backlogs.ts";
import { local, summary, times, voter } from "./setup.ts";

local("16: a new key gets the next turn, although another has 100,000 jobs", (shop) =>
  anotherKeyGetsItsTurn(shop, 100_000),
);

scenario("28: new jobs find room after 5,000 jobs of 64 KB are done", async (nodes) => {
  const maxBytes = 64_000_000;
  await doneJobsMakeRoom(await voter(nodes, "ada", { maxBytes }), maxBytes, 5_000);
});

local("a job that never fits fails, even if more jobs have lacked room than a worker remembers", async (shop) => {
  const jobs = shop.collection(defineQueue<string>("jobs"));
  const [small, seen] = [shop.collection(defineQueue<string>("small", { maxBytes: 4_096 })), new Set<string>()];
  jobs.work(
    (job) => {
      if (job.id !== "x" && seen.has(job.id)) throw job.postpone(86_400_000);
      seen.add(job.id);
      return job.finish((on) => on(small).add("x".repeat(5_000)));
    },
    { attempts: 1, concurrency: 500 },
  );
  await jobs.addMany(times(LIMITS.jobConcurrencyMax, () => ({ value: "" })));
  await shop.advance(5_000);
  await jobs.add("x", { id: "x" });
  await shop.advance(670_000);
  equal(summary(jobs, "x"), "failed 1 error");
});
