import { notEqual } from "node:assert/strict";
import { MemberConnection } from "../../../../src/groups/peers/member-connection.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { addFive, expectFullVoter, startPods } from "./kit.ts";

scenario("a rolled-back store is quarantined although the first poll of the voters was lost", async (nodes) => {
  const [leader, victim] = await startPods(nodes);
  const rollBack = await victim.snapshotBeforeRestart();
  const { storeId } = victim;
  await addFive(nodes, leader);
  rollBack();
  // A poll is a strong read, and nothing else reads meanwhile.
  const { send } = MemberConnection.prototype;
  MemberConnection.prototype.send = function (this: MemberConnection, ...given) {
    return (given[0].type === "read" ? undefined : send.apply(this, given)) as ReturnType<MemberConnection["send"]>;
  };
  try {
    await victim.start();
    await nodes.sleep(1_000);
  } finally {
    MemberConnection.prototype.send = send;
  }
  await expectFullVoter(nodes, victim);
  notEqual(victim.storeId, storeId);
});
