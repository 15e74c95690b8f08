import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { isFull } from "./disk-episodes.ts";
import type { NodePlan } from "./plan.ts";
import type { LastActs } from "./scene.ts";

/**
 * In some runs an operator puts an older copy of a node's disk back, from before the node's last start. The store on that copy must be set aside, and
 * take part in nothing.
 *
 * All members must be well meanwhile. The others must have seen the node's last start and still know of it, since nothing else tells the copy from
 * the store that it was.
 */
export async function rollBack(acts: LastActs<Pick<NodePlan, "isDurable" | "style" | "nat">>): Promise<void> {
  const { simulation, plan, cast, onRestarted, expect } = acts;
  const random = simulation.random.fork("rollback");
  // A group of two voters can spare no store.
  if (!plan.isDurable || plan.style === "rivals" || !random.chance(1, 4)) return;
  // A voter needs a retry or two to notice that its disk works again. Until then, the others would let the copy catch up.
  await expect("all disks accept writes", () => !simulation.nodes.some(isFull));
  const node = cast.loser();
  if (node === undefined || !(node.disk instanceof FileDisk)) return;
  // The crash of a relay disconnects the other voters, so they would be no quorum, and would let the copy catch up.
  if (plan.nat.relays.includes(node.name)) return cast.release(node);
  // This crash is not silent. A peer that still has a connection to the former process has not seen the next one.
  node.crash();
  const copy = node.disk.copy();
  await simulation.sleep(random.between(10, 1_000));
  await node.restart();
  onRestarted(node);
  await expect("all see who came back", () => isSeenByAll(acts, node));
  await simulation.sleep(random.between(10, 1_000));

  cast.release(node);
  if (!isSeenByAll(acts, node) || !areVotersConnected(acts) || cast.loser(node) === undefined) return;
  const member = cast.presentOf(node)?.member;
  if (member === undefined) return cast.release(node);
  node.crash();
  simulation.trace.add(node.name, "gets an older copy of its disk");
  cast.noteLoss(node);
  simulation.invariants.distrust(member);
  node.disk.putBack(copy);
  await node.restart();
  cast.recordStore(node);
  onRestarted(node);
  await expect("who was rolled back starts over", () => cast.isOnline(node) && cast.presentOf(node) !== undefined);
  cast.release(node);
  simulation.faults.count("rolled-back");
}

/** Voters that have not reconnected since a fault are no quorum, so they would let the copy catch up. */
function areVotersConnected({ simulation, cast }: LastActs<unknown>): boolean {
  const ids = simulation.nodes.map(({ peerId }) => peerId);
  return simulation.nodes.every((node) =>
    cast
      .groupOf(node)
      .members.every(
        ({ id, role, isConnected }) => isConnected || role !== "voter" || id === node.peerId || !ids.includes(id),
      ),
  );
}

function isSeenByAll({ simulation, cast }: LastActs<unknown>, node: SimulatedNode): boolean {
  return simulation.nodes.every((other) => {
    if (!cast.isOnline(other)) return false;
    const known = cast.groupOf(other).members.find(({ id }) => id === node.peerId);
    return other === node || known?.isConnected === true;
  });
}
