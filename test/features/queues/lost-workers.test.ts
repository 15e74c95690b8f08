// The members of a group name the jobs of a worker that has died, because the worker cannot.
import { deepEqual, equal } from "node:assert/strict";
import { defineQueue } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Held, LEASE, observer, soon, voter } from "./setup.ts";

const SEEDS = [1];
const Charges = defineQueue<string>("charges");

scenario(
  "each job of a dead worker is named once per attempt, including the last, and not again after a restart",
  async (nodes) => {
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    const queue = (await voter(nodes, "ada", { disk })).collection(Charges);
    for (const id of ["huge", "small"]) await queue.add("v", { id, attempts: 2, backoffMs: 10 });
    for (const name of ["bob", "cyd"]) {
      const held = new Held();
      (await observer(nodes, name)).collection(Charges).work(held.handler, { ...LEASE, concurrency: 2 });
      await soon(nodes, () => held.all.length === 2, 20_000);
      nodes.kill(name);
    }
    await soon(nodes, () => queue.get("huge")?.state === "failed", 20_000);
    const lines = () =>
      nodes.log
        .filter(({ node, level, message }) => node === "ada" && level === "warn" && message.includes("worker died"))
        .map(
          ({ fields, message }) =>
            `${fields["queue"]} ${fields["id"]} ${fields["attempt"]}${message.split(", and")[1]}`,
        );
    deepEqual(lines().sort(), [
      "charges huge 1 will be retried",
      "charges huge 2 has no attempts left",
      "charges small 1 will be retried",
      "charges small 2 has no attempts left",
    ]);
    nodes.kill("ada");
    equal((await voter(nodes, "ada", { disk })).collection(Charges).get("huge")?.state, "failed");
    await nodes.sleep(5_000);
    equal(lines().length, 4);
  },
  SEEDS,
);

scenario(
  "a job that kills the only member is named once that member is back",
  async (nodes) => {
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    const queue = (await voter(nodes, "ada", { disk })).collection(Charges);
    const held = new Held();
    queue.work(held.handler, LEASE);
    await queue.add("v", { id: "huge", attempts: 1 });
    await soon(nodes, () => held.all.length === 1);
    nodes.kill("ada");
    await nodes.sleep(60_000);
    await voter(nodes, "ada", { disk });
    await soon(nodes, () => nodes.log.some(({ level, fields }) => level === "warn" && fields["id"] === "huge"), 20_000);
  },
  SEEDS,
);
