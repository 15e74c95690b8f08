import { MosaikError } from "../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { isFull, until } from "./disk-episodes.ts";
import type { LastActs } from "./scene.ts";

/** With a snapshot this often, the other members soon delete the entries that an absent node lacks. */
const SNAPSHOT_EVERY_ENTRIES_MAX = 60;
const FORGOTTEN_WITHIN_MS = 10_000;
const FULL_WITHIN_MS = 1_000;
/** More fillers than two segments of the log can hold. */
const FILLERS_MAX = 40;
const FILLER = "filler".repeat(1_000);
const RESTORED_WITHIN_MS = 10_000;

/**
 * The last act of a run with disk faults. One node dies at a moment that random crashes hardly ever hit, since the moment is short, or since another
 * fault has the node all the while. When the node comes back, it must still have all that it had promised.
 */
export async function dieAtABadMoment(acts: LastActs): Promise<void> {
  const { simulation, plan, cast, onRestarted, expect } = acts;
  const random = simulation.random.fork("bad-moment");
  const node = cast.victim();
  if (node === undefined) return;
  const canForget = (plan.tuning.snapshotEveryEntries ?? Number.POSITIVE_INFINITY) <= SNAPSHOT_EVERY_ENTRIES_MAX;
  const isInstalling = canForget && random.chance(1, 2);
  const hasCome = isInstalling ? await beginInstalling(acts, node) : await beFull(acts, node);
  await simulation.sleep(random.between(0, isInstalling ? 20 : 500));
  if (hasCome) simulation.faults.count(isInstalling ? "install-death" : "full-death");
  node.crash({ silent: random.chance(1, 2) });
  node.disk.setSyncDelay();
  // Sometimes the disk still has no room when the node starts again.
  const roomAfterMs = random.chance(1, 2) ? 0 : random.between(500, 3_000);
  if (roomAfterMs === 0) node.disk.setRoom();
  await simulation.sleep(random.between(10, 1_000));
  await node.restart();
  onRestarted(node);
  await simulation.sleep(roomAfterMs);
  node.disk.setRoom();
  await expect("who died at a bad moment is online again", () => cast.isOnline(node));
  cast.release(node);
}

/** Fills the node's disk until the member reports it. Commands of another member use up the room that the log still has. */
async function beFull(acts: LastActs, node: SimulatedNode): Promise<boolean> {
  const { simulation, cast } = acts;
  node.disk.setRoom(0);
  for (let value = 0; value < FILLERS_MAX && !isFull(node); value++) {
    const writer = simulation.nodes.find((other) => other !== node && cast.isOnline(other));
    // No client uses this key, so no history contains it.
    const written = writer && cast.groupOf(writer).execute({ write: { key: FILLER, value } }, { timeoutMs: 1_000 });
    await written?.catch((error: unknown) => {
      if (!MosaikError.is(error)) throw error;
    });
    await simulation.sleep(20);
  }
  await until(acts, FULL_WITHIN_MS, () => isFull(node));
  return isFull(node);
}

/** Waits until a snapshot has replaced the node's log in memory, while its disk is slow. */
async function beginInstalling(acts: LastActs, node: SimulatedNode): Promise<boolean> {
  const { simulation, cast, onRestarted } = acts;
  const { invariants } = simulation;
  const last = lastOf(acts, node);
  const others = simulation.nodes.filter((other) => other !== node);
  node.crash();
  await until(acts, FORGOTTEN_WITHIN_MS, () => others.every((other) => baseOf(acts, other) > last));
  await node.restart();
  onRestarted(node);
  node.disk.setSyncDelay({ fromUs: 20_000, toUs: 100_000 });
  const before = invariants.snapshots.restores;
  await until(acts, RESTORED_WITHIN_MS, () => invariants.snapshots.restores > before || cast.isOnline(node));
  return invariants.snapshots.restores > before && node.disk.changesUnderWay > 0;
}

function lastOf({ simulation, cast }: LastActs, node: SimulatedNode): number {
  const member = cast.presentOf(node)?.member;
  return (member && simulation.invariants.logOf(member)?.last) ?? Number.POSITIVE_INFINITY;
}

/** The index after which the node's log begins. Others cannot get earlier entries from it. */
function baseOf({ simulation, cast }: LastActs, node: SimulatedNode): number {
  const member = cast.presentOf(node)?.member;
  return (member && simulation.invariants.logOf(member)?.base) ?? 0;
}
