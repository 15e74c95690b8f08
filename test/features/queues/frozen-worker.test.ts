import { deepEqual } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Held, LEASE, observer, soon, voter } from "./setup.ts";

const Chores = defineQueue<string>("chores");

scenario("`isHeld` is false as soon as a worker resumes after a freeze that outlasted its lease", async (nodes) => {
  const [ada, bob] = [await voter(nodes, "ada"), await observer(nodes, "bob")];
  const held = new Held();
  bob.collection(Chores).work(held.handler, LEASE);
  await ada.collection(Chores).add("x");
  await soon(nodes, () => held.all.length === 1);
  const { job, resolve } = held.at(0);
  const answers = [job.isHeld];
  // This timer runs before the worker's own timers can abort the attempt.
  nodes.world.env("bob").after(1, () => answers.push(job.isHeld));
  nodes.world.node("bob").pause();
  await nodes.sleep(2 * LEASE.leaseMs);
  nodes.world.node("bob").resume();
  await soon(nodes, () => answers.length === 2);
  deepEqual(answers, [true, false]);
  resolve();
});
