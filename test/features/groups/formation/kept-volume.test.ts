// A member returns with a volume from before the group was restored, or formed again.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { TwoGroups } from "../../../support/groups/two-groups.ts";

const OLD = ["ada", "bob", "cyd"];
const NEW = ["dan", "eve", "fay"];
const REFUSED = { code: "recover-refused", message: /serves a different incarnation/ };

async function backupOf(fleet: TwoGroups, name: string): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of fleet.group(name).export()) chunks.push(chunk);
  return chunks;
}

/** The old group has the value 5 and is gone. A new one adds 100, and then `ada` returns. */
async function returnTo(nodes: Nodes, start: "restored" | "empty", isLeaderCutOff = false): Promise<TwoGroups> {
  const fleet = new TwoGroups(nodes);
  await fleet.start(OLD);
  await fleet.group("ada").execute({ add: 5 });
  const from = await backupOf(fleet, "ada");
  await nodes.sleep(2_000);
  fleet.kill(OLD);
  await fleet.start(["dan"], {
    join: start === "restored" ? { expect: 1, from } : { expect: 1 },
    node: { bootstrap: [] },
  });
  await fleet.untilReady(["dan"]);
  await fleet.start(["eve", "fay"]);
  await fleet.untilReady(NEW);
  await fleet.group("dan").execute({ add: 100 });
  await fleet.start(["ada"], { apartFrom: NEW.filter((name) => isLeaderCutOff && fleet.group(name).isLeader) });
  await nodes.sleep(5_000);
  return fleet;
}

scenario("next to a restored group, `recover` is rejected and the problem advises `discard`", async (nodes) => {
  const fleet = await returnTo(nodes, "restored");
  const discard = fleet.inspect("ada").incarnation;
  await rejects(fleet.group("ada").recover({ acceptDataLoss: true }), {
    ...REFUSED,
    details: {
      reason: "leader",
      peers: NEW.filter((name) => fleet.group(name).isLeader).map((name) => nodes.network(name).peerId),
    },
  });
  await expectProblem(
    nodes,
    "ada",
    "no-quorum",
    new RegExp(
      `restored or recovered, so drop this member's incarnation \\(${discard}\\): stop all its members, run \`mosaik discard\``,
    ),
  );
  await expectProblem(
    nodes,
    "dan",
    "rival",
    /which has no leader .*follow the advice of that node's `no-quorum` problem$/,
  );
  fleet.kill(["ada"]);
  await fleet.start(["ada"], { join: { expect: 3, discard } });
  equal(await counted(fleet.group("ada"), "strong"), 105);
  await fleet.endAsRivals();
});

scenario("next to a group that started empty, the problem advises a backup, which has the data", async (nodes) => {
  const fleet = await returnTo(nodes, "empty");
  await rejects(fleet.group("ada").recover({ acceptDataLoss: true }), REFUSED);
  await expectProblem(nodes, "ada", "no-quorum", /which started empty: back this member up first/);
  const from = await backupOf(fleet, "ada");
  fleet.kill(["ada", ...NEW]);
  await fleet.start(["gus"], { join: { expect: 1, from }, node: { bootstrap: [] } });
  equal(await counted(fleet.group("gus"), "strong"), 5);
  await fleet.endAsRivals();
});

scenario("`recover` is also rejected if only the followers of the serving group are reachable", async (nodes) => {
  const fleet = await returnTo(nodes, "restored", true);
  await rejects(fleet.group("ada").recover({ acceptDataLoss: true }), REFUSED);
  await fleet.endAsRivals();
});

scenario("`force` recovers next to a serving group", async (nodes) => {
  const fleet = await returnTo(nodes, "empty");
  await fleet.group("ada").recover({ acceptDataLoss: true, force: true });
  deepEqual([await counted(fleet.group("ada"), "strong"), await counted(fleet.group("dan"), "strong")], [5, 100]);
  await fleet.endAsRivals();
});
