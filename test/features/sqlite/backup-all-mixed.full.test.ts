// The relay of 0.6.0 ignores a backup's pause, and does not count its deliveries.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import { OUTBOX_MIGRATION, openOutbox } from "../../../src/sqlite/index.ts";
import { type Build, CURRENT, defineQueue, openDatabase, releaseWith } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { backUpAll } from "./backup-kit.ts";
import { problemOf } from "./member-kit.ts";

const release = await releaseWith<Build & { openOutbox: typeof openOutbox; defineQueue: typeof defineQueue }>(
  "0.6.0",
  'export { openOutbox } from "./src/sqlite/index.ts";',
);
const Shipments = defineQueue<number>("shipments", { keepDoneMs: 0 });

test("a backup fails while 0.6.0 delivers, and the versions take turns without a repeated job or a false report", async () => {
  await simulate(
    async (sim) => {
      (sim as Director).simulation.creatorOf = ({ name }) => (name === "old" ? release : CURRENT).createNode;
      const start = async (name: string) => {
        const node = await sim.node(name);
        const db = openDatabase(node.network, "shop", { expect: 3, migrations: [OUTBOX_MIGRATION] });
        return { node, db, jobs: node.network.collections.join("jobs", { expect: 3 }) };
      };
      const [ada, old] = [await start("ada"), await start("old"), await start("cyd")];
      const values: number[] = [];
      ada.jobs.collection(Shipments).work(({ value }) => void values.push(value));
      const outbox = openOutbox(ada.db, ada.jobs, Shipments);
      let count = 0;
      const order = () => outbox.add(ada.db, count++).then(() => sim.sleep(3_000));
      await order();
      await outbox.close();
      // The wrapper from `builds.ts` would reject the map that the release's relay defines.
      Reflect.deleteProperty(old.jobs, "collection");
      const oldOutbox = release.openOutbox(old.db, old.jobs, release.defineQueue("shipments", { keepDoneMs: 0 }));
      await rejects(backUpAll(sim, ada.node, { afterSave: order }), /upgrade any member that runs 0\.6\.0/);
      deepEqual(Object.keys(await backUpAll(sim, ada.node)), ["jobs", "shop"]);
      await oldOutbox.close();
      openOutbox(ada.db, ada.jobs, Shipments);
      await order();
      deepEqual(values, [0, 1, 2, 3, 4]);
      equal(problemOf(ada.node, "outbox-lost"), "");
    },
    { seeds: 1 },
  );
});
