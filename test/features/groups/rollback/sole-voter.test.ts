// A sole voter needs no votes, so only its election timeout lets other members tell it that its store is an older copy.
import { equal } from "node:assert/strict";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { addFive, PATIENT, Pod } from "./kit.ts";

const ALONE = { expect: 1 };
/** The simulator picks no port, so this stands for an address that no other node knows. */
const RANDOM_PORT = { listen: "10.9.0.1:0", advertise: "10.9.0.1:50000" };

/** Starts ada without bootstrap addresses, and adds two voters. @returns its pod, stopped, with a copy of the store from before they joined */
async function growAndRollBack(nodes: Nodes): Promise<Pod> {
  const ada = new Pod(nodes, "ada", PATIENT, { bootstrap: [] });
  await ada.start(ALONE);
  await ada.group.execute({ add: 0 });
  const rollBack = ada.snapshot();
  for (const name of ["bob", "cyd"]) await new Pod(nodes, name, PATIENT).start(ALONE);
  await nodes.sleep(15_000);
  await addFive(nodes, ada);
  rollBack();
  await nodes.sleep(7_000);
  return ada;
}

scenario("a sole voter on a fixed port waits for members that its older copy does not know", async (nodes) => {
  const ada = await growAndRollBack(nodes);
  await ada.start(ALONE);
  equal((await ada.group.execute({ add: 1 })).result, 6);
});

scenario("a sole voter on a random port waits for the members at its bootstrap addresses", async (nodes) => {
  const ada = await growAndRollBack(nodes);
  ada.options = RANDOM_PORT;
  nodes.slownessUs = 10_000;
  await ada.start(ALONE);
  equal((await ada.group.execute({ add: 1 })).result, 6);
});

scenario("a sole voter that no node can find serves immediately after a crash or a shutdown", async (nodes) => {
  const ada = new Pod(nodes, "ada");
  await ada.start(ALONE);
  await addFive(nodes, ada);
  ada.kill();
  ada.options = RANDOM_PORT;
  for (const expected of [6, 7]) {
    await ada.start(ALONE);
    equal((await nodes.within(200, ada.group.execute({ add: 1 }), "the first write")).result, expected);
    await nodes.network("ada").close();
  }
});

scenario("an unused group that has restarted immediately still merges into a used one", async (nodes) => {
  const ada = new Pod(nodes, "ada");
  const bob = new Pod(nodes, "bob", undefined, { bootstrap: [], listen: "10.9.0.2:7000" });
  for (const pod of [ada, bob]) await pod.start(ALONE);
  await ada.group.when.online();
  await addFive(nodes, bob);
  ada.kill();
  ada.options = { ...RANDOM_PORT, bootstrap: [] };
  await ada.start(ALONE);
  await nodes.within(200, ada.group.when.online());
  await nodes.network("ada").update({ bootstrap: "10.9.0.2:7000" });
  await nodes.sleep(5_000);
  equal((await ada.group.execute({ add: 1 })).result, 6);
});
