import type { Simulation } from "../../../../src/sim/simulation.ts";
import { type Fleet, isRunning, type Pod } from "./fleet.ts";
import type { ScalingPlan } from "./plan.ts";

/** A change that commits this soon after a process started or began to close may have been decided before. */
const IN_FLIGHT_MS = 500;

/** Checks each committed change of the voters. */
export class VoteRules {
  readonly #simulation: Simulation;
  readonly #fleet: Fleet;
  readonly #floor: number;
  #voters: readonly Pod[];
  #changes = 0;
  /** From then on, a free vote below the floor is that of a voter on disk. */
  #wasFloorOnDisk = false;

  /** The group must have formed. */
  constructor(simulation: Simulation, fleet: Fleet, { floor }: ScalingPlan) {
    this.#simulation = simulation;
    this.#fleet = fleet;
    this.#floor = floor;
    this.#voters = fleet.voters;
  }

  /** Called after every event. @throws RunViolation */
  check(): void {
    const { faults } = this.#simulation;
    const changes = faults.get("promotion") + faults.get("removal");
    if (changes === this.#changes) return;
    this.#changes = changes;
    const [before, after] = [this.#voters, this.#fleet.voters];
    this.#voters = after;
    this.#wasFloorOnDisk ||= before.filter(({ hasDisk }) => hasDisk).length >= this.#floor;
    for (const pod of after) if (!before.includes(pod)) this.#checkPromotion(pod, after);
    for (const pod of before) if (!after.includes(pod)) this.#checkRemoval(pod, after);
  }

  #checkPromotion(pod: Pod, voters: readonly Pod[]): void {
    const fleet = this.#fleet;
    if (pod.state === "closing" && !this.#isRecent(pod))
      throw fleet.violation("closing-gets-no-vote", `${pod.name} got a vote while it was closing`);
    if (pod.hasDisk) return;
    const isOnDisk = voters.filter(({ hasDisk }) => hasDisk).length * 2 > voters.length;
    if (voters.length > this.#floor || !isOnDisk || this.#wasFloorOnDisk)
      throw fleet.violation("votes-on-disk", `${pod.name} got a vote without a disk`);
  }

  /** Below the floor, a voter on disk may only be removed if it is dead and a member on disk is about to replace it. */
  #checkRemoval(pod: Pod, voters: readonly Pod[]): void {
    if (voters.length >= this.#floor || !pod.hasDisk) return;
    const isDead = pod.state === "down" ? !this.#isRecent(pod) : pod.state === "starting" && this.#isRecent(pod);
    const canReplace = (other: Pod): boolean =>
      other !== pod && other.hasDisk && !voters.includes(other) && (isRunning(other) || this.#isRecent(other));
    if (isDead && voters.length === this.#floor - 1 && this.#fleet.pods.some(canReplace)) return;
    throw this.#fleet.violation("keeps-floor", `${pod.name} lost its vote while it was ${pod.state}`);
  }

  #isRecent({ sinceMs }: Pod): boolean {
    return this.#fleet.nowMs - sinceMs < IN_FLIGHT_MS;
  }
}
