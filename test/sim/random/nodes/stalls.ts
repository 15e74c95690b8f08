import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type InspectedGroup, inspectGroup, keepBusy } from "../../stories/busy-nodes.ts";
import type { Episode, GroupEpisodeContext } from "./scene.ts";
import { WORKLOAD_GROUP } from "./workload.ts";

const CHECK_EVERY_MS = 250;
/** Three seconds make a disk stuck. The rest is for the transfer, or for the next check of the node's health. */
const REACTION_MS = 6_000;

/** Checks that a member whose log stays unwritten reports it, and does not keep leading while the others commit without it. */
class StuckWatch {
  readonly #node: SimulatedNode;
  #before: InspectedGroup["raft"];
  #unwrittenMs = 0;
  #leadingMs = 0;

  constructor(node: SimulatedNode) {
    this.#node = node;
  }

  /** Called every `CHECK_EVERY_MS`. @throws RunViolation */
  check(): void {
    const node = this.#node;
    const member = node.isUp && node.hasGroup(WORKLOAD_GROUP) ? inspectGroup(node, WORKLOAD_GROUP) : undefined;
    const before = this.#before;
    const now = member?.raft;
    this.#before = now;
    const isKnown = member !== undefined && now !== undefined && before !== undefined && !member.isFull;
    const isUnwritten = isKnown && now.durable === before.durable && now.durable < member.last.index;
    this.#unwrittenMs = isUnwritten ? this.#unwrittenMs + CHECK_EVERY_MS : 0;
    const isCommitting = isUnwritten && now.term === before.term && now.commit > Math.max(before.commit, now.durable);
    const isLeading = isCommitting && node.group(WORKLOAD_GROUP).isLeader && hasSuccessor(member);
    this.#leadingMs = isLeading ? this.#leadingMs + CHECK_EVERY_MS : 0;
    if (this.#leadingMs > REACTION_MS) throw new RunViolation("stuck-disk", `${node.name} leads without its disk`);
    if (this.#unwrittenMs <= REACTION_MS) return;
    if (!node.network.status().problems.some(({ code }) => code === "storage-stuck"))
      throw new RunViolation("stuck-disk", `${node.name} does not report its stuck disk`);
  }
}

function hasSuccessor({ bonds, voters }: InspectedGroup): boolean {
  return bonds.some(
    ({ peer, status }) => voters.includes(peer) && !status.neverLeads && !status.isFull && !status.isLeaving,
  );
}

/** Faults that slow a member down without stopping it. */
export const STALL_EPISODES: Partial<Record<FaultKind, Episode<GroupEpisodeContext>>> = {
  "busy-loop": async (scene) => {
    const { simulation, random } = scene;
    const node = scene.victim();
    if (node === undefined) return;
    const taskMs = random.pick([7, 35, 200, 500]);
    const untilUs = simulation.world.nowUs + random.between(500, 4_000) * 1_000;
    simulation.trace.add(node.name, `runs tasks of ${taskMs} ms`);
    const delayed = await keepBusy(simulation, node, taskMs, () => simulation.world.nowUs >= untilUs);
    simulation.faults.count("busy-loop", delayed);
    scene.release(node);
  },
  "stuck-disk": async (scene) => {
    const { simulation, random } = scene;
    const node = scene.victim();
    if (node === undefined) return;
    const { disk } = node;
    const watch = new StuckWatch(node);
    simulation.trace.add(node.name, "its disk is stuck");
    disk.stick();
    const lastsMs = random.pick([random.between(200, 3_500), random.between(3_500, 8_000)]);
    for (let ms = 0; ms < lastsMs; ms += CHECK_EVERY_MS) {
      await simulation.sleep(CHECK_EVERY_MS);
      watch.check();
    }
    simulation.faults.count("stuck-disk", disk.unstick());
    scene.release(node);
  },
};
