// The answers on the operator socket, which `mosaik backup`, `restore`, `lead`, `leave`, `remove` and `recover` read.
import type { Network } from "../../../src/index.ts";
import type { OperatorRequest } from "../../../src/operate/messages.ts";
import { type OperatedNode, performTask } from "../../../src/operate/perform-task.ts";
import { restartAsNew, startOrders } from "../../features/groups/diagnostics/replaced-voters-kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { deliver, openHouse } from "../0.9.0/house.ts";

/** A simulated node has no socket, so this stands in for what the node passes to its server. */
function operated(node: Network): OperatedNode {
  const { id: networkId, groups, collections, clock, peerId: selfId } = node;
  const entryOf = (name: string) => ({ name, addresses: [`${name}:7000`], heardMs: 1 });
  const others = { get: (id: string) => entryOf(id) };
  const voters = { directory: { selfId, self: entryOf("ada"), ...others }, knownVoters: others };
  return { networkId, networkName: "test", groups, collections, clock, ...voters } as unknown as OperatedNode;
}

async function ask(node: Network, task: OperatorRequest["task"], fields: Partial<OperatorRequest> = {}) {
  const request = { task, group: "", ...fields };
  const answer = performTask(operated(node), request, new AbortController().signal);
  let step = await answer.next();
  while (!step.done) step = await answer.next();
  return JSON.parse(JSON.stringify(step.value)) as unknown;
}

async function backup(nodes: Nodes) {
  const ada = await nodes.start("ada", { nodeName: "ada", disk: new FileDisk(nodes.world.random.fork("disk")) });
  const house = openHouse(ada);
  await house.auctions.execute({ close: { lot: "vase", bidders: 2 } });
  await deliver(house, 2);
  const group = "auctions";
  return {
    groups: await ask(ada, "list-groups"),
    revision: await ask(ada, "read-revision", { group, intervalMs: 60_000 }),
    outbox: await ask(ada, "control-outbox", { group: "jobs", outbox: { action: "read", id: "nightly" } }),
    backup: await ask(ada, "backup", { group, knowsEmits: true, intervalMs: 60_000 }),
    completion: await ask(ada, "complete-backup", { group }),
    restore: await ask(ada, "find-for-restore", { group }),
  };
}

/** Two of three voters die, and return with empty disks. */
async function voters(nodes: Nodes) {
  await startOrders(nodes);
  const [ada, group] = [nodes.network("ada"), "orders"];
  const lead = await ask(ada, "lead", { group, node: "ada" });
  const leave = await ask(ada, "plan-leave");
  const dead = nodes.network("cyd").peerId;
  nodes.kill("cyd");
  await nodes.sleep(5_000);
  const removal = await ask(ada, "plan-removal", { group, node: dead });
  nodes.kill("bob");
  for (const name of ["bob", "cyd"]) await restartAsNew(nodes, name, { nodeName: name });
  await nodes.sleep(15_000);
  return { lead, leave, removal, recovery: await ask(ada, "plan-recovery", { group }) };
}

export const TASKS = { backup, voters };
