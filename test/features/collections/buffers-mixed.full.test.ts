// Buffers and schedules next to the real code of the previous release. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../src/storage/sim/sim-disk.ts";
import { defineList, defineMap, defineQueue, latestRelease } from "../../compat/builds/builds.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { soon } from "../queues/setup.ts";

const release = await latestRelease();
const Files = defineMap<string, unknown>("files");
const Log = defineList<unknown>("log");
const Mails = defineQueue<unknown, unknown>("mails");
const [BUFFER, BYTES] = [{ file: Buffer.from("hi") }, { file: Uint8Array.from(Buffer.from("hi")) }];

test("a member sends nothing of version 7 until the previous release has been gone for ten minutes", async () => {
  const nodes = new Nodes(FIRST_SEED, { eventsMax: 3_000_000, virtualMsMax: 3_600_000 });
  await nodes.world.run(async () => {
    const disk = new SimDisk("ada", nodes.world.random.fork("ada"));
    const old = (await nodes.start("ada", { disk, create: release.createNode })).collections.join("shop", {
      expect: 1,
    });
    await old.when.online();
    const shop = (await nodes.start("bob")).collections.join("shop", { expect: 3 });
    const [files, mails] = [shop.collection(Files), shop.collection(Mails)];
    mails.schedule("tick", 10_000, BUFFER);
    await files.set("early", BUFFER);
    await files.set("packed", BUFFER);
    await files.setMany([["many", BUFFER]]);
    await shop.transaction((on) => on(shop.collection(Log)).splice(0, 0, [BUFFER]));
    await mails.addMany([{ id: "a", value: BUFFER }]);
    mails.work((job) => job.save(BUFFER).then(() => BUFFER));
    await soon(nodes, () => old.collection(Mails).counts.done === 2, 30_000);
    const jobs = [...old.collection(Mails).jobs("done")];
    const ofJobs = jobs.flatMap((job) => [job.value, job.progress, job.state === "done" && job.result]);
    deepEqual([...old.collection(Files).values(), ...old.collection(Log), ...ofJobs], Array(10).fill(BYTES));

    await nodes.network("ada").close();
    const upgraded = (await nodes.start("ada", { disk })).collections.join("shop", { expect: 1 });
    await nodes.sleep(11 * 60_000);
    equal(nodes.network("ada").status().groups[0]?.version, 7);
    await files.set("late", BUFFER);
    await upgraded.sync();
    const stored = upgraded.collection(Files);
    deepEqual([stored.get("early"), stored.get("late"), mails.get("tick")?.value], [BYTES, BUFFER, BUFFER]);
    await nodes.closeAll();
  });
});
