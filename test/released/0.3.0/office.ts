// The application whose stores were recorded: a group with jobs in every state, a schedule, a followed list, a cache and entries with deadlines.
import { rejects } from "node:assert/strict";
import { keyvStore } from "../../../src/adapters/index.ts";
import * as mosaik from "../../../src/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

/** The lease of the worker, and the distance of every deadline that is still ahead when the recording ends. */
export const LEASE_MS = 15_000;
export const AHEAD_MS = 60_000;
export const TICK_MS = 5_000;
export const secret = "a throwaway secret";
const STATES = ["waiting", "delayed", "blocked", "running", "done", "failed", "cancelled"] as const;

export function collectionsOf(office: mosaik.CollectionGroup) {
  const limits = { limit: { running: 4, rate: { count: 100, perMs: 1_000 } }, limitPerKey: { running: 1 } };
  return {
    mail: office.collection(mosaik.defineQueue<string, string, number>("mail", limits)),
    ticks: office.collection(mosaik.defineQueue<null>("ticks")),
    index: office.collection(mosaik.defineQueue<string>("index")),
    scratch: office.collection(mosaik.defineQueue<string>("scratch")),
    orders: office.collection(mosaik.defineList<string>("orders", { maxLength: 2 })),
    sent: office.collection(mosaik.defineMap<string, number>("sent")),
    sessions: office.collection(mosaik.defineMap<string, object>("sessions")),
    cache: keyvStore(office, { name: "cache", evictAboveBytes: 1_000_000 }),
  };
}

/** All jobs of the queue `mail`, as JSON keeps them. */
export function mailOf(office: mosaik.CollectionGroup): unknown {
  const { mail } = collectionsOf(office);
  return JSON.parse(JSON.stringify(STATES.map((state) => [...mail.jobs(state)])));
}

/** Uses every operation that version 2 of collections added. */
export async function fillOffice(nodes: Nodes, office: mosaik.CollectionGroup): Promise<void> {
  const { ticks, index, scratch, orders, sessions, cache } = collectionsOf(office);
  await loseLeasedKeys(nodes);

  await rejects(scratch.run("abandoned", { signal: abortedAfter(nodes, 100) }));
  await scratch.clear();

  const worker = ticks.work(() => {});
  const schedule = ticks.schedule("tick", TICK_MS, null);
  await office.when.matches(() => ticks.counts.done === 1);
  await Promise.all([schedule.close(), worker.close()]);

  const follower = index.follow(orders);
  await orders.pushMany(["a", "b"]);
  await office.when.matches(() => index.counts.waiting === 2);
  await follower.close();
  await orders.push("c");
  await index.pause();

  await fillMail(office);
  const expiresAt = nodes.world.env("ada").clock.wallMs() + AHEAD_MS;
  await Promise.all([sessions.set("deadline", { user: "ada" }, { expiresAt }), sessions.set("kept", { user: "cyd" })]);
  await cache.set("page", "<p>", AHEAD_MS);
}

/** A real stack would put the paths of the recorder into the recording. */
const withFixedStack = (error: Error): Error => Object.assign(error, { stack: `${error}\n    at send` });

async function fillMail(office: mosaik.CollectionGroup): Promise<void> {
  const { mail, sent } = collectionsOf(office);
  const handler = async (job: mosaik.Job<string, string, number>): Promise<string> => {
    if (job.id === "failed") throw withFixedStack(new mosaik.Rejection("bounced", { to: job.value }));
    if (job.id === "retried") throw withFixedStack(new Error("timeout"));
    if (job.id === "done")
      return job.finish((on) => {
        on(sent).increment(job.value);
        return "sent";
      });
    await job.save(50);
    return new Promise(() => {});
  };
  await mail.addMany(["done", "failed", "retried"].map((id) => ({ id, value: "ada" })));
  await mail.add("bob", { id: "running", key: "bob" });
  await mail.add("bob", { id: "waiting", key: "bob", priority: -1.5 });
  await mail.add("cyd", { id: "blocked", after: [{ queue: "mail", id: "running" }] });
  for (const id of ["delayed", "cancelled", "deleted"]) await mail.add("dan", { id, delayMs: AHEAD_MS });
  await mail.cancel("cancelled");
  await mail.retry("cancelled");
  await mail.cancel("cancelled");
  await mail.delete("deleted");
  mail.work(handler, { concurrency: 2, leaseMs: LEASE_MS, backoffMs: AHEAD_MS });
  await office.when.matches(() => mail.get("running")?.progress === 50 && mail.get("retried")?.state === "delayed");
}

/** A second node loses a leased key in a partition and restores it. After a second partition, the group keeps a record of the lapse. */
async function loseLeasedKeys(nodes: Nodes): Promise<void> {
  const observer = (await nodes.start("bob", { secret })).collections.join("office", { leadership: "observer" });
  await collectionsOf(observer).sessions.set("bob's", { user: "bob" }, { leaseMs: 5_000 });
  nodes.cut(["ada"], ["bob"]);
  await nodes.sleep(8_000);
  nodes.heal();
  await nodes.sleep(10_000);
  nodes.kill("bob");
  await nodes.sleep(8_000);
}

function abortedAfter(nodes: Nodes, ms: number): AbortSignal {
  const controller = new AbortController();
  void nodes.sleep(ms).then(() => controller.abort(new Error("abandoned")));
  return controller.signal;
}
