// Written against version 0.3.0. Later versions must compile and run it unchanged.
import { equal, rejects } from "node:assert/strict";
import { defineMap, defineQueue, type Job, type JobInfo, MosaikError, Network, Rejection } from "mosaik";
import { z } from "zod";

const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const shop = network.collections.join("shop", { expect: 1 });
const totals = shop.collection(defineMap<string, number>("totals"));
const mail = shop.collection(
  defineQueue<{ to: string }, string, number>("mail", {
    schema: z.object({ to: z.string() }),
    limit: { running: 4, rate: { count: 100, perMs: 1_000 } },
    limitPerKey: { running: 1 },
    keepDoneMs: 600_000,
  }),
);

async function send(job: Job<{ to: string }, string, number>): Promise<string> {
  if (job.value.to === "") throw new Rejection("no-address");
  if (job.progress === undefined) {
    await job.save(5);
    throw new Error("try again");
  }
  return job.finish((on) => {
    on(totals).increment("sent", job.progress);
    return `sent to ${job.value.to}`;
  });
}
const worker = mail.work(send, { concurrency: 2, attempts: 3, backoffMs: () => 1, attemptTimeoutMs: 60_000 });

const result: string = await mail.run({ to: "ada" }, { id: "welcome", key: "ada", priority: -1 });
await rejects(mail.run({ to: "" }), (error) => MosaikError.is(error, "job-failed"));
equal((await mail.add({ to: "bob" }, { id: "later", delayMs: 3_600_000 })).result.isNew, true);
equal((await mail.add({ to: "bob" }, { id: "later" })).result.isNew, false);
equal((await mail.cancel("later")).result, true);

const welcome: JobInfo<{ to: string }, string, number> | undefined = mail.get("welcome");
console.log(`${result}, ${welcome?.attempts} attempts, ${mail.counts.failed} failed, total ${totals.get("sent")}`);
await worker.close();
await network.close();
