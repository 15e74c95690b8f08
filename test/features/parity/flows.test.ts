import { deepEqual, equal, rejects } from "node:assert/strict";
import { isRejectedJob } from "../../../src/collections/index.ts";
import { defineQueue, type JobFailure, Rejection } from "../../../src/index.ts";
import { localCollections } from "../../../src/testing/index.ts";
import { Jobs, resultOf } from "../client/setup.ts";
import { summary } from "../queues/setup.ts";
import { parity } from "./kit.ts";

const Charges = defineQueue<string, unknown>("charges");
const Hooks = defineQueue<string, unknown>("hooks", { limitPerKey: { running: 5 } });
const after = [{ queue: "charges", id: "o-1" }];

parity(
  "a job fails without running if its `after` has failed, and a retry waits for that job",
  async (from, { group, soon, sleep }) => {
    const [charges, jobs, stored] = [from.collection(Charges), from.collection(Jobs), group.collection(Jobs)];
    const calls: string[] = [];
    let isDeclined = true;
    await charges.add("o-1", { id: "o-1" });
    await jobs.add("ship", { id: "ship", after });
    await jobs.add("notify", { id: "notify", after, runAfterFailure: true });
    charges.work(() => (isDeclined ? Promise.reject(new Rejection("card-declined")) : undefined));
    jobs.work(({ id }) => void calls.push(id), { onFailed: () => calls.push("onFailed") });
    await soon(() => stored.counts.failed + stored.counts.done === 2);
    const failure = stored.get("ship")?.failure as JobFailure;
    deepEqual([failure.reason, failure.data, isRejectedJob(failure)], ["dependency-failed", after[0], false]);
    await jobs.retry("ship");
    await sleep(1_000);
    deepEqual([summary(stored, "ship"), calls], ["blocked 0", ["notify"]]);
    isDeclined = false;
    await charges.retry("o-1");
    await soon(() => stored.counts.done === 2);
    deepEqual(calls, ["notify", "ship"]);
  },
  [Charges],
);

parity(
  "the order in which a transaction adds a job and its `after` does not matter",
  async (from, { group, soon }) => {
    const [charges, jobs, stored] = [from.collection(Charges), from.collection(Jobs), group.collection(Jobs)];
    await from.transaction((on) => {
      on(jobs).add("mail", { id: "mail", after: [{ queue: "jobs", id: "ship" }] });
      on(jobs).add("ship", { id: "ship", after });
      on(jobs).add("gift", { id: "gift", after });
      on(jobs).cancel("gift");
      on(jobs).add("first", { id: "first", after: [{ queue: "jobs", id: "first" }] });
      on(charges).add("o-1", { id: "o-1" });
      on(jobs).add("second", { id: "second" });
    });
    deepEqual(
      ["mail", "ship", "gift"].map((id) => stored.get(id)?.state),
      ["blocked", "blocked", "cancelled"],
    );
    const ran: string[] = [];
    charges.work(() => Promise.reject(new Rejection("card-declined")));
    jobs.work(({ id }) => void ran.push(id));
    await soon(() => stored.counts.failed === 2 && stored.counts.done === 2);
    deepEqual(ran, ["first", "second"]);
    const cycle = from.transaction((on) => {
      on(jobs).add("hen", { id: "hen", after: [{ queue: "jobs", id: "egg" }] });
      on(jobs).add("egg", { id: "egg", after: [{ queue: "jobs", id: "hen" }] });
    });
    await rejects(cycle, { code: "bad-option", message: /wait for each other/ });
    equal(stored.get("egg"), undefined);
  },
  [Charges],
);

parity(
  "the result of `add` is accepted in the `after` of its own group only",
  async (from, { group }) => {
    const jobs = from.collection(Jobs);
    const own = await resultOf(from.collection(Charges).add("o-1", { id: "o-1" }));
    deepEqual(own, { queue: "charges", id: "o-1", isNew: true });
    await jobs.add("ship", { id: "ship", after: [own] });
    await group.collection(Jobs).add("mail", { after: [own] });
    equal(group.collection(Jobs).counts.blocked, 2);
    await using billing = localCollections();
    const foreign = await resultOf(billing.collection(Charges).add("o-2"));
    const refused = { code: "bad-option", message: /`charges`, which is in another group/ };
    await rejects(jobs.add("ship", { after: [own, foreign] }), refused);
    await rejects(
      from.transaction((on) => on(jobs).add("ship", { after: [foreign] })),
      refused,
    );
    await rejects(billing.collection(Jobs).add("ship", { after: [own] }), refused);
  },
  [Charges],
);

parity(
  "a worker with `runAfterFailure` runs a job whose `after` was cancelled",
  async (from, { group, soon }) => {
    const [charges, jobs] = [from.collection(Charges), from.collection(Jobs)];
    await charges.add("o-1", { id: "o-1" });
    await jobs.add("notify", { id: "notify", after });
    await charges.cancel("o-1");
    await rejects(jobs.add("x", { runAfterFailure: "yes" as never }), { code: "bad-option" });
    jobs.work(() => {}, { runAfterFailure: true });
    await soon(() => group.collection(Jobs).counts.done === 1);
  },
  [Charges],
);

parity(
  "a job that waits for its retry holds up its key only if that runs one job at a time",
  async (from, { group, sleep }) => {
    for (const [Queue, state] of [
      [Hooks, "done 1"],
      [Jobs, "waiting 0"],
    ] as const) {
      const queue = from.collection(Queue);
      queue.work(({ id }) => (id === "refused" ? Promise.reject(new Error("500")) : undefined), { backoffMs: 60_000 });
      for (const id of ["refused", "accepted"]) {
        await queue.add(id, { id, key: "tenant" });
        await sleep(500);
      }
      deepEqual(
        ["refused", "accepted"].map((id) => summary(group.collection(Queue), id)),
        ["delayed 1 error", state],
      );
    }
  },
  [Hooks],
);

parity("a `Rejection` with a built-in reason still counts as one", async (from, { group, soon }) => {
  const jobs = from.collection(Jobs);
  await jobs.add("a", { id: "a" });
  jobs.work(() => Promise.reject(new Rejection("timeout")));
  await soon(() => group.collection(Jobs).counts.failed === 1);
  equal(isRejectedJob(group.collection(Jobs).get("a")?.failure as JobFailure), true);
});
