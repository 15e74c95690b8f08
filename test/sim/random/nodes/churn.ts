import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import type { Episode, GroupEpisodeContext } from "./scene.ts";

/** The node loses its store. It comes back with a new one, as itself or as another peer. */
function loseStore(kind: "lost-disk" | "lost-store"): Episode<GroupEpisodeContext> {
  return async (scene) => {
    const { simulation, random } = scene;
    const node = scene.loser();
    if (node === undefined) return;
    node.crash({ silent: random.chance(1, 2) });
    scene.noteLoss(node);
    await simulation.sleep(random.pick([random.between(1, 50), random.between(100, 2_000)]));
    await node.restart({ keepDisk: false, keepKey: kind === "lost-store" });
    scene.onRestarted(node, kind);
    await untilOnline(scene, node);
    scene.release(node);
  };
}

/** A member leaves the group, and joins it again later. */
const leave: Episode<GroupEpisodeContext> = async (scene) => {
  const { simulation, random } = scene;
  const node = scene.leaver();
  if (node === undefined) return;
  if (await scene.leaveGroup(node)) {
    simulation.faults.count("leave");
    await simulation.sleep(random.between(50, 2_000));
    await scene.joinAgain(node);
  }
  await untilOnline(scene, node);
  scene.release(node);
};

/** A member closes its group or its whole process in order, and starts again. A member whose store is in memory leaves the group as it closes. */
const close: Episode<GroupEpisodeContext> = async (scene) => {
  const { simulation, random } = scene;
  const node = scene.isDurable ? scene.victim() : scene.leaver();
  if (node === undefined) return;
  if (random.chance(1, 2)) {
    await scene.closeGroup(node);
    await simulation.sleep(random.between(10, 1_500));
    await scene.joinAgain(node, "close");
  } else {
    if (await scene.waits.ends(node, "network.close", node.close())) {
      scene.onDied(node);
      node.exit();
      await simulation.sleep(random.between(10, 1_500));
      await node.restart();
      scene.onRestarted(node, "close");
    }
  }
  if (!scene.isDurable) await untilOnline(scene, node);
  scene.release(node);
};

/** A member asks for a leadership transfer, to a certain voter or to any. */
const transfer: Episode<GroupEpisodeContext> = async (scene) => {
  const { simulation, random } = scene;
  const node = scene.anybodyOnline();
  if (node === undefined) return;
  const group = scene.groupOf(node);
  const { leader } = group;
  const others = group.members.filter(({ id, role }) => role === "voter" && id !== leader);
  const to = random.chance(1, 2) && others.length > 0 ? random.pick(others).id : undefined;
  simulation.trace.add(node.name, "asks for another leader");
  const isDone = await scene.waits.ends(node, "transferLeadership", group.transferLeadership(to));
  if (isDone && group.leader !== leader) simulation.faults.count("transfer");
};

export async function untilOnline(scene: GroupEpisodeContext, node: SimulatedNode): Promise<void> {
  const untilUs = scene.simulation.world.nowUs + 5_000_000;
  while (!scene.isOnline(node) && scene.simulation.world.nowUs < untilUs) await scene.simulation.sleep(50);
}

/** Changes of the membership. Promotions and removals follow from members that come and go. */
export const MEMBERSHIP_EPISODES: Readonly<Partial<Record<FaultKind, Episode<GroupEpisodeContext>>>> = {
  "late-join": (scene) => scene.joinLate(),
  promotion: leave,
  removal: leave,
  leave,
  close,
  transfer,
  "lost-disk": loseStore("lost-disk"),
  "lost-store": loseStore("lost-store"),
};
