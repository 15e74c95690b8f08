// The real code of the previous release reads the time that a graceful shutdown has stored. It needs the git history.
import { equal, ok } from "node:assert/strict";
import { SimDisk } from "../../../src/storage/index.ts";
import { defineMap, latestRelease } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { setOnGroupClock } from "./members.ts";

const Codes = defineMap<string, string>("codes");
const release = await latestRelease();

scenario("a rollback keeps the TTL that was left", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const first = await nodes.start("ada", { disk, create: release.createNode });
  await first.collections.join("shop", { expect: 1 }).collection(Codes).set("first", "1");
  await first.close();
  const network = await nodes.start("ada", { disk });
  const before = network.collections.join("shop", { expect: 1 });
  await setOnGroupClock(before, Codes.name, "reset", 60_000);
  await nodes.sleep(50_000);
  const { position } = before;
  await network.close();
  const group = (await nodes.start("ada", { disk, create: release.createNode })).collections.join("shop", {
    expect: 1,
  });
  await group.when.online();
  const codes = group.collection(Codes);
  const leftMs = codes.entry("reset")?.expiresInMs ?? 0;
  ok(leftMs > 5_000 && leftMs <= 10_000, `${leftMs} ms are left`);
  equal(group.position, position);
  await codes.set("next", "0815");
});
