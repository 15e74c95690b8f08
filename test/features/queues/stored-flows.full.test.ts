// Flows in a group that 0.12.0 has stored, before it switches to version 6. It needs the git history.
import { deepEqual, rejects } from "node:assert/strict";
import { SimDisk } from "../../../src/storage/sim/sim-disk.ts";
import { defineQueue, releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { summary } from "./setup.ts";

const release = await releaseOf("0.12.0");
const Jobs = defineQueue<string, unknown>("jobs");
const Hooks = defineQueue<string, unknown>("hooks", { limitPerKey: { running: 5 } });

scenario("at version 5, a failed job fails its dependents, and a job cannot opt out", async (nodes) => {
  const disks = new Map(["ada", "bob"].map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const join = async (name: string, build = {}) =>
    (await nodes.start(name, { disk: disks.get(name), ...build })).collections.join("shop", { expect: 2 });
  const [old] = [await join("ada", { create: release.createNode }), await join("bob", { create: release.createNode })];
  await old.collection(Jobs).add("x", { id: "charge" });
  await Promise.all([...disks.keys()].map((name) => nodes.network(name).close()));

  const own = await join("ada");
  const [jobs, hooks] = [own.collection(Jobs), own.collection(Hooks)];
  const early = [jobs.add("x", { runAfterFailure: true }), jobs.addMany([{ value: "x", runAfterFailure: true }])];
  const other = await join("bob");
  await Promise.all(early.map((call) => rejects(call, { code: "command-unsupported", message: /needs version 6/ })));
  await rejects(
    own.transaction((on) => void on(jobs).add("x", { runAfterFailure: true })),
    { code: "command-unsupported" },
  );
  await jobs.add("x", { id: "ship", after: [{ queue: "jobs", id: "charge" }] });
  await hooks.addMany(["refused", "next"].map((id) => ({ value: id, id, key: "tenant" })));
  jobs.work(({ id }) => (id === "charge" ? Promise.reject(new Error("down")) : undefined), { attempts: 1 });
  hooks.work(() => Promise.reject(new Error("down")), { backoffMs: 60_000 });
  await nodes.sleep(1_000);
  await jobs.retry("ship");
  await nodes.sleep(1_000);
  for (const group of [other, own]) {
    const seen = [summary(group.collection(Jobs), "ship"), summary(group.collection(Hooks), "next")];
    deepEqual(seen, ["failed 1 dependency-failed", "waiting 0"]);
  }
});
