import type { PeerId } from "../../../../src/identity/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Episode, GroupEpisodeContext } from "./scene.ts";

/** An operator waits this long for a healthy group, and otherwise gives up. */
const WELL_MS = 15_000;
/** The longest time until a member is ready. Cuts and pauses last for some seconds, and the replacement of a lost voter takes some more. */
const READY_MS = 60_000;
const LOOK_MS = 50;
/** A killed process counts as lost after some 11 s. Elections make that longer. */
const WRITE_OFF_MS = 30_000;

/**
 * Replaces all members, one after the other, each with an empty store. The script knows nothing but `ready`: once a member is ready, it replaces the
 * next one, whatever else happens meanwhile.
 */
const replacement: Episode<GroupEpisodeContext> = (scene) =>
  operate(scene, "replacement", async () => {
    for (const node of scene.simulation.nodes) {
      await seize(scene, [node]);
      await replaceStore(scene, node);
      await survives(scene, `${node.name} is ready after it was replaced`, () => isReady(node));
      scene.release(node);
    }
  });

/** A member dies soon after each of its starts, until its program is repaired. */
const crashLoop: Episode<GroupEpisodeContext> = (scene) =>
  operate(scene, "crash-loop", async () => {
    const { simulation, random } = scene;
    const node = random.pick(simulation.nodes);
    await seize(scene, [node]);
    const keepDisk = keepsDisk(scene);
    for (let deaths = random.between(3, 6); deaths > 0; deaths--) {
      node.crash();
      scene.onDied(node);
      await simulation.sleep(random.between(10, 500));
      await node.restart({ keepDisk });
      scene.onRestarted(node);
      if (deaths > 1) await simulation.sleep(random.pick([random.between(1, 100), random.between(100, 1_500)]));
    }
    await survives(scene, `${node.name} is ready after a crash loop`, () => isReady(node));
    scene.release(node);
  });

/**
 * All processes stop at the same moment, by a crash or gracefully, and return one by one. An in-memory group is then lost, and restarts empty.
 */
const restartAll: Episode<GroupEpisodeContext> = (scene) =>
  operate(scene, "restart-all", async () => {
    const { simulation, random } = scene;
    const nodes = simulation.nodes;
    await seize(scene, nodes);
    const keepDisk = keepsDisk(scene);
    if (random.chance(1, 3))
      await Promise.all(nodes.map((node) => scene.waits.ends(node, "network.close", node.close())));
    const silent = random.chance(1, 2);
    for (const node of nodes) {
      node.crash({ silent });
      scene.onDied(node);
    }
    if (!scene.isDurable) simulation.invariants.onExtinct();
    for (const node of nodes) {
      await simulation.sleep(random.between(0, 1_000));
      await node.restart({ keepDisk });
      scene.onRestarted(node);
    }
    await survives(scene, "all are ready after a restart of all", () => nodes.every(isReady));
    for (const node of nodes) scene.release(node);
  });

/** One more member joins. Once it is ready, an old member gives up its place. */
const surge: Episode<GroupEpisodeContext> = (scene) =>
  operate(scene, "surge", async () => {
    const { simulation, random, isDurable } = scene;
    const before = simulation.nodes;
    const next = await scene.joinMore();
    await survives(scene, `${next.name} is ready beside the others`, () => isReady(next));
    const old = random.pick(before);
    await seize(scene, [old]);
    const hasLeft = isDurable ? await scene.leaveGroup(old) : await scene.closeGroup(old).then(() => true);
    const others = simulation.nodes.filter((node) => node !== old);
    await survives(scene, `all others are ready after ${old.name} has gone`, () => others.every(isReady));
    if (hasLeft) await scene.joinAgain(old);
    scene.release(old);
  });

/** A member is down for long, so the operator removes its vote, from whatever node answers. It was not lost after all, and comes back. */
const writeOff: Episode<GroupEpisodeContext> = (scene) =>
  operate(scene, "write-off", async () => {
    const { simulation, random } = scene;
    const node = random.pick(simulation.nodes);
    await seize(scene, [node]);
    const lost = node.peerId;
    node.crash({ silent: random.chance(1, 4) });
    scene.onDied(node);
    const untilUs = simulation.world.nowUs + WRITE_OFF_MS * 1_000;
    while (simulation.world.nowUs < untilUs) {
      await simulation.sleep(random.between(100, 2_000));
      const by = scene.anybodyOnline();
      if (by !== undefined && (await removeVote(scene, by, lost))) break;
    }
    await node.restart({ keepDisk: keepsDisk(scene) });
    scene.onRestarted(node);
    await survives(scene, `${node.name} is ready after its vote was removed`, () => isReady(node));
    scene.release(node);
  });

/** @returns true if the peer has no vote */
async function removeVote(scene: GroupEpisodeContext, by: SimulatedNode, lost: PeerId): Promise<boolean> {
  const { simulation, waits, groupOf } = scene;
  const group = groupOf(by);
  const hasVote = (): boolean => group.members.some(({ id, role }) => id === lost && role === "voter");
  if (!hasVote()) return true;
  if (!(await waits.ends(by, "removeVoter", group.removeVoter(lost)))) return false;
  simulation.trace.add(by.name, "had a lost voter removed");
  if (hasVote()) throw new RunViolation("survives-operators", "a voter was removed, and still votes");
  return true;
}

/** Actions of operators and their scripts. */
export const OPERATOR_EPISODES: Readonly<Partial<Record<FaultKind, Episode<GroupEpisodeContext>>>> = {
  replacement,
  "crash-loop": crashLoop,
  "restart-all": restartAll,
  surge,
  "write-off": writeOff,
};

/** Does an operator's work once all members are ready. The same group must be there afterwards. */
export async function operate(scene: GroupEpisodeContext, kind: FaultKind, work: () => Promise<void>): Promise<void> {
  const { simulation, cast } = scene;
  if (!cast.beginDeploy()) return;
  // A program that has closed its group is `ready`, too, so each node must also be in the group.
  const areAllReady = (): boolean => simulation.nodes.every((node) => cast.isIn(node) && isReady(node));
  const isWell = (): boolean => cast.isKeepingAll && areAllReady() && cast.incarnations.length === 1;
  if (await comes(scene, WELL_MS, isWell)) {
    simulation.trace.add("sim", `${kind} begins`);
    const before = cast.incarnations;
    await work();
    await survives(scene, "all are in one group", () => cast.incarnations.length === 1);
    if (cast.incarnations[0] !== before[0] && (scene.isDurable || kind !== "restart-all"))
      throw new RunViolation("survives-operators", `after ${kind} the group began anew, and empty`);
    simulation.trace.add("sim", `${kind} ends`);
    simulation.faults.count(kind);
  }
  cast.endDeploy();
}

export function isReady(node: SimulatedNode): boolean {
  return node.isUp && !node.isPaused && node.network.status().ready;
}

/** True if the node reports the problem `waiting` with this advice. */
export function reportsWaiting(node: SimulatedNode, advice: RegExp): boolean {
  if (!node.isUp || node.isPaused) return false;
  return node.network.status().problems.some(({ code, message }) => code === "waiting" && advice.test(message));
}

/** Takes these nodes for the operator, once no other fault has them. A crash that is under way brings its node back first. */
export async function seize({ simulation, cast }: GroupEpisodeContext, nodes: readonly SimulatedNode[]): Promise<void> {
  for (const node of nodes) while (!cast.seize(node)) await simulation.sleep(LOOK_MS);
}

/** False if each process is another peer. A node in memory has no store to keep, but may have its key from elsewhere. */
function keepsDisk({ isDurable, random }: GroupEpisodeContext): boolean {
  return isDurable || random.chance(1, 2);
}

/**
 * Ends the process by `kill -9`, by a power loss or in order. The node comes back with an empty store, as itself or as another peer at its address.
 */
async function replaceStore(scene: GroupEpisodeContext, node: SimulatedNode): Promise<void> {
  const { simulation, random, waits } = scene;
  if (random.chance(1, 2) && (await waits.ends(node, "network.close", node.close()))) node.exit();
  else node.crash({ silent: random.chance(1, 2) });
  scene.noteLoss(node);
  await simulation.sleep(random.between(1, 1_500));
  const keepKey = random.chance(1, 2);
  await node.restart({ keepDisk: false, keepKey });
  scene.onRestarted(node, keepKey ? "lost-store" : "lost-disk");
}

/** Waits until the condition is true. @returns false after a timeout */
export async function comes(
  { simulation }: Pick<GroupEpisodeContext, "simulation">,
  withinMs: number,
  condition: () => boolean,
  everyMs = LOOK_MS,
): Promise<boolean> {
  const untilUs = simulation.world.nowUs + withinMs * 1_000;
  while (!condition()) {
    if (simulation.world.nowUs >= untilUs) return false;
    await simulation.sleep(everyMs);
  }
  return true;
}

/** Waits until the condition is true. A timeout is a violation, because a routine operation must not stop a group permanently. */
export async function survives(scene: GroupEpisodeContext, what: string, condition: () => boolean): Promise<void> {
  if (await comes(scene, READY_MS, condition)) return;
  throw new RunViolation("survives-operators", `${what}: not within ${READY_MS} ms; ${scene.cast.describe()}`);
}
