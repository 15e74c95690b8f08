// `mosaik jobs show` says what a job waits for, and names a worker that has stopped.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { after, it } from "node:test";
import { defineQueue, Network } from "../../../src/index.ts";
import { Held } from "../queues/setup.ts";
import { runMain } from "./in-process.ts";

const OPTIONS = { secret: "a secret of this test only", listen: "127.0.0.1:0", logger: false } as const;
const service = await Network.create("shop", { ...OPTIONS, nodeName: "web-1", expect: 1 });
after(() => service.close());
const group = service.collections.join("shop");
await service.when.ready();
const bootstrap = service.status().addresses;
const variables = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: bootstrap.join(), MOSAIK_SECRET: OPTIONS.secret };
const jobs = async (...args: string[]) => (await runMain(["jobs", ...args], variables)).stdout;

it("names the running job of the key, and then the earlier one that waits for its retry", async () => {
  const queue = group.collection(defineQueue<string>("payments"));
  const held = new Held();
  for (const id of ["first", "second", "third"]) await queue.add("v", { id, key: "pizza", backoffMs: 3_600_000 });
  doesNotMatch(await jobs("show", "shop/payments", "first"), /behind/);
  match(await jobs("show", "shop/payments", "third"), /^behind +first \(waiting\), an earlier job of this key$/m);
  queue.work(held.handler, { concurrency: 5 });
  await group.when.matches(() => queue.get("first")?.state === "running");
  match(await jobs("show", "shop/payments", "third"), /^behind +first \(running\)/m);
  held.at(0).reject(new Error("the bank is down"));
  await group.when.matches(() => queue.get("first")?.state === "delayed");
  deepEqual(JSON.parse(await jobs("show", "shop/payments", "second", "--json")).behind, {
    id: "first",
    state: "delayed",
  });
  doesNotMatch(await jobs("show", "shop/payments", "first"), /behind|postponed/);
});

it("says when a job was postponed, even after an earlier failure, and once it is due again", async () => {
  const queue = group.collection(defineQueue<string>("polls"));
  const startMs = Date.now();
  queue.work(({ attempt, postpone }) => {
    throw attempt === 1 ? new Error("not yet") : postpone(3_600_000);
  });
  await queue.add("v", { id: "poll", backoffMs: 0 });
  await group.when.matches(() => queue.get("poll")?.state === "delayed");
  const { isPostponed, postponedAtMs, failure } = JSON.parse(await jobs("show", "shop/polls", "poll", "--json"));
  deepEqual([isPostponed, failure.message], [true, "not yet"]);
  ok(postponedAtMs >= startMs && postponedAtMs <= Date.now());
  await queue.pause();
  await queue.retry("poll");
  equal(queue.get("poll")?.state, "waiting");
  match(await jobs("show", "shop/polls", "poll"), new RegExp(`^postponed +${new Date(postponedAtMs).toJSON()}$`, "m"));
});

it("names a worker that has stopped, even if one member has never seen it", async () => {
  const Mails = defineQueue<string>("mails");
  const worker = await Network.create("shop", { ...OPTIONS, bootstrap, nodeName: "staging-1" });
  worker.collections
    .join("shop", { leadership: "observer" })
    .collection(Mails)
    .work(() => {});
  await group.collection(Mails).run("v", { id: "mail-1", key: "ada" });
  await worker.close();
  while (service.discovery.peers().length > 0) await service.clock.sleep(10);
  for (const filter of [[], ["--key", "ada"]])
    equal(JSON.parse(await jobs("list", "shop/mails", ...filter, "--json")).jobs[0].worker, "staging-1");
  await using later = await Network.create("shop", { ...OPTIONS, bootstrap, nodeName: "web-2", expect: 1 });
  const joined = later.collections.join("shop");
  await joined.when.online();
  const args = ["jobs", "show", "shop/mails", "mail-1"];
  const { stdout } = await runMain(args, { ...variables, MOSAIK_BOOTSTRAP: later.status().addresses.join() });
  match(stdout, /^worker +staging-1$/m);
});
