// Two builds of one `version` serve together, and their command returns a record.
import { equal } from "node:assert/strict";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { deployer, nodesThatLogged } from "../../../support/groups/redeploy.ts";
import { BUY, office } from "./office-kit.ts";

for (const [title, canary, reports] of [
  ["another price is reported within seconds", office({ cents: 299 }), 1],
  ["a field that the result gains is not reported", office({ cents: 200, currency: "EUR" }), 0],
] as const) {
  for (const leader of ["ada", "bob"]) {
    scenario(`${title}, if ${leader === "ada" ? "the canary" : "another member"} leads`, async (nodes) => {
      if (reports > 0) expectErrors(nodes, "replicas differ, so the minority will copy the majority's state");
      const deploy = deployer(nodes, 3);
      await deploy("ada", canary);
      await deploy("bob", office());
      const cyd = await deploy("cyd", office());
      await cyd.when.online();
      await cyd.transferLeadership(nodes.network(leader).peerId);
      await nodes.sleep(1_000);
      await cyd.execute(BUY);
      await nodes.sleep(6_000);
      equal(nodesThatLogged(nodes, /replicas differ/).length, reports);
    });
  }
}
