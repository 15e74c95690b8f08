// 0.10.0 has timers, but cannot list them. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { alarms } from "../groups/timers-kit.ts";
import { NETWORK_SECRET } from "./hidden-groups-kit.ts";
import { timerCommandOf } from "./timers-kit.ts";

const release = await releaseOf("0.10.0");

scenario("a member of 0.10.0 is named as too old, and a newer member lists its timers", async (nodes) => {
  const old = await nodes.start("ada", { nodeName: "ada", secret: NETWORK_SECRET, create: release.createNode });
  await old.groups.join("shop", { machine: alarms(), expect: 1 }).execute({ set: ["a", 600_000] });
  const list = timerCommandOf(nodes);
  const message = "ada runs a version before 0.11.0, which cannot list timers: upgrade it";
  deepEqual(await list(), { failure: "too-old", message });
  const { groups } = await nodes.start("bob", { nodeName: "bob", secret: NETWORK_SECRET });
  await groups.join("shop", { machine: alarms(), leadership: "observer" }).when.online();
  deepEqual(await list(), ["a"]);
});
