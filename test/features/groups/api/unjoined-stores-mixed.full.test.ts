// The rules of unjoined-stores.test.ts next to 0.9.0 nodes, which neither advertise such stores nor wait for them. It needs the git history.
import { equal } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { counted, scenario } from "../../../support/groups/nodes.ts";
import { Hosts, open } from "./unjoined-kit.ts";

const { createNode: create } = await releaseOf("0.9.0");

scenario("a 0.9.0 node forwards the advertised stores, and shares groups with their node", async (nodes) => {
  const hosts = new Hosts(nodes);
  const [ada] = await hosts.withClosedRoom(["ada"]);
  const [bob] = await hosts.start(["bob"], { create, hasUnseenHistory: true });
  const [cyd] = await hosts.start(["cyd"], { bootstrap: bob?.discovery.self.addresses });
  if (ada === undefined || bob === undefined || cyd === undefined) throw new Error("a node is missing");
  await nodes.sleep(3_000);
  equal(bob.status().peers, 2);

  const room = open(cyd, "room", { expect: 1 });
  await nodes.sleep(10_000);
  open(ada, "room", { expect: 1 });
  equal(await counted(room, "strong"), 7);
  equal(await counted(open(bob, "room", { expect: 1 }), "strong"), 7);
});
