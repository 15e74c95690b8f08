import { LIMITS, type SeededRandom } from "../../../../src/env/index.ts";
import { peerOf } from "../../../../src/groups/index.ts";
import type { CollectionGroup } from "../../../../src/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation, type ScalingInvariantName } from "../../invariants/index.ts";
import { failIfEnded } from "../collections/setup.ts";
import { comes } from "../nodes/operators.ts";
import { drawZone } from "../zones.ts";
import { PODS_MAX, type ScalingPlan } from "./plan.ts";

const GROUP = "shop";
const WITHIN_MS = 60_000;
/** The grace period of jobs plus two seconds, five seconds for the votes, and the rest of the shutdown. */
const CLOSE_MS = 16_000;
/** After their first start, these pods pass at most `expect: 3`. Any five voters include others, so the floor stays. */
const PODS_WITH_LOW_EXPECT = ["web-0", "web-5"];

/** A server or a script, over all its restarts. */
export interface Pod {
  readonly name: string;
  readonly node: SimulatedNode;
  readonly zone: string | undefined;
  readonly hasDisk: boolean;
  readonly isScript: boolean;
  group: CollectionGroup;
  state: "starting" | "ready" | "closing" | "down";
  /** When it entered this state, in real time. */
  sinceMs: number;
}

export function isRunning({ state }: Pod): boolean {
  return state === "starting" || state === "ready";
}

export function namesOf(pods: readonly Pod[]): string {
  return pods.map(({ name }) => name).join(" ");
}

export function shuffled<T>(random: SeededRandom, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}

/** The processes of a run. It never calls `leave`, `removeVoter` or `recover`. */
export class Fleet {
  readonly pods: Pod[] = [];
  /** Called for each process once it has joined. */
  onJoin: (pod: Pod) => void = () => {};
  readonly #simulation: Simulation;
  readonly #plan: ScalingPlan;
  #incarnation: IncarnationId | undefined;

  constructor(simulation: Simulation, plan: ScalingPlan) {
    this.#simulation = simulation;
    this.#plan = plan;
  }

  get nowMs(): number {
    return this.#simulation.world.nowUs / 1_000;
  }

  /** The running pods, without scripts. */
  get servers(): readonly Pod[] {
    return this.pods.filter((pod) => isRunning(pod) && !pod.isScript);
  }

  /** The committed voters, followed by those of any uncommitted change. */
  get configurations(): readonly (readonly Pod[])[] {
    if (this.#incarnation === undefined) return [];
    return this.#simulation.invariants
      .configurationsOf(this.#incarnation, new Set())
      .map((voters) => this.pods.filter(({ node }) => voters.some((voter) => peerOf(voter) === node.peerId)));
  }

  get voters(): readonly Pod[] {
    return this.configurations[0] ?? [];
  }

  /** The number of votes that the running servers fill at least: the floor, or the largest odd number. */
  get votesToFill(): number {
    const { floor, maxVoters } = this.#plan;
    const possible = Math.min(maxVoters, this.servers.length);
    return Math.max(Math.min(floor, possible), possible - 1 + (possible % 2));
  }

  async form(): Promise<void> {
    await this.growTo(this.#plan.expect);
    const [{ node, group }] = this.pods as [Pod];
    this.#incarnation = this.#simulation.invariants.presentOf(node.peerId, group.id)?.incarnation;
  }

  /** Starts the missing servers with the lowest numbers, as a StatefulSet does, and waits until all are ready. */
  async growTo(size: number, gapMs = 0): Promise<void> {
    for (let number = 0; number < PODS_MAX && this.servers.length < size; number++) {
      const known = this.pods.find(({ name }) => name === `web-${number}`);
      if (known !== undefined && known.state !== "down") continue;
      await (known === undefined ? this.#add(`web-${number}`, true, false) : this.restart(known));
      if (gapMs > 0) await this.#simulation.sleep(gapMs);
    }
    await this.untilReady(this.servers);
  }

  addScript(hasDisk: boolean): Promise<Pod> {
    return this.#add(`script-${this.pods.filter(({ isScript }) => isScript).length}`, hasDisk, true);
  }

  async restart(pod: Pod): Promise<void> {
    await pod.node.restart();
    pod.group = this.#join(pod.node);
    this.#enter(pod, "starting");
    this.onJoin(pod);
  }

  /** Waits as a readiness probe does. */
  async untilReady(pods: readonly Pod[], invariant: ScalingInvariantName = "survives-scaling"): Promise<void> {
    const isReady = ({ node, state }: Pod): boolean => state === "ready" || node.network.status().ready;
    await this.expect(invariant, `${namesOf(pods)} must become ready`, () => pods.every(isReady));
    for (const pod of pods) if (pod.state === "starting") this.#enter(pod, "ready");
  }

  /** Waits until no change of the voters is due. */
  async settle(): Promise<void> {
    const isSettled = (): boolean =>
      this.configurations.length === 1 && this.voters.length >= this.votesToFill && this.voters.every(isRunning);
    await this.expect("survives-scaling", "the running members must get the votes", isSettled);
    await this.expect("survives-scaling", "the votes must spread over the zones", () => isSettled() && this.#isSpread);
  }

  /** No server without a vote is in a zone that has two votes fewer than another. */
  get #isSpread(): boolean {
    const { voters, servers } = this;
    if (this.#plan.zoneCount === 0) return true;
    const votesNextTo = ({ zone }: Pod): number => voters.filter((voter) => voter.zone === zone).length;
    const most = Math.max(...voters.map(votesNextTo));
    return (
      voters.length <= LIMITS.votersMax && servers.every((pod) => voters.includes(pod) || votesNextTo(pod) >= most - 1)
    );
  }

  /** Does what a process does on SIGTERM. */
  async close(pod: Pod): Promise<void> {
    this.#enter(pod, "closing");
    const { world } = this.#simulation;
    void this.#simulation.sleep(CLOSE_MS).then(() => {
      if (pod.state === "closing" && this.nowMs - pod.sinceMs >= CLOSE_MS - 1)
        world.fail(new RunViolation("waits-end", `${pod.name} is still closing after ${CLOSE_MS} ms`));
    });
    await pod.node.close();
    pod.node.exit();
    this.#enter(pod, "down");
  }

  /** Starts to close the pods in this order, within so many milliseconds, and waits for all of them. */
  async closeWithin(pods: readonly Pod[], spreadMs: number): Promise<void> {
    const gapMs = Math.floor(spreadMs / Math.max(1, pods.length - 1));
    await Promise.all(
      pods.map(async (pod, index) => {
        if (index * gapMs > 0) await this.#simulation.sleep(index * gapMs);
        await this.close(pod);
      }),
    );
  }

  /** True if a quorum survives without this pod, even if a change of the voters is in flight. */
  canSpare(pod: Pod): boolean {
    return this.configurations.every(
      (voters) => voters.filter((voter) => voter !== pod && isRunning(voter)).length * 2 > voters.length,
    );
  }

  /** @param silent - its host disappears too, so no connection is reset */
  kill(pod: Pod, silent: boolean): void {
    pod.node.crash({ silent });
    this.#enter(pod, "down");
  }

  /** @throws RunViolation if the condition is not true within a minute */
  async expect(invariant: ScalingInvariantName, what: string, condition: () => boolean): Promise<void> {
    if (await comes({ simulation: this.#simulation }, WITHIN_MS, condition, 50)) return;
    throw this.violation(invariant, `${what} within ${WITHIN_MS} ms`);
  }

  violation(invariant: ScalingInvariantName, text: string, cause?: unknown): Error {
    const voters = this.configurations.map(namesOf).join(" or ");
    const running = namesOf(this.pods.filter(isRunning));
    return new RunViolation(
      invariant,
      `${text}; floor ${this.#plan.floor}, voters: ${voters}; running: ${running}`,
      cause,
    );
  }

  async #add(name: string, hasDisk: boolean, isScript: boolean): Promise<Pod> {
    const random = this.#simulation.random.fork(`zone of ${name}`);
    const zone = isScript && random.chance(1, 2) ? undefined : drawZone(random, this.#plan.zoneCount);
    const node = await this.#simulation.addNode(name, { nodeName: name, zone }, { isDurable: hasDisk });
    const pod: Pod = {
      name,
      node,
      zone,
      hasDisk,
      isScript,
      group: this.#join(node),
      state: "starting",
      sinceMs: this.nowMs,
    };
    this.pods.push(pod);
    this.onJoin(pod);
    return pod;
  }

  #join(node: SimulatedNode): CollectionGroup {
    const { expect, maxVoters } = this.#plan;
    const isLow = this.#incarnation !== undefined && PODS_WITH_LOW_EXPECT.includes(node.name);
    const group = node.network.collections.join(GROUP, { expect: isLow ? Math.min(3, expect) : expect, maxVoters });
    failIfEnded({ simulation: this.#simulation }, { node, life: node.machine.life, group });
    return group;
  }

  #enter(pod: Pod, state: Pod["state"]): void {
    pod.state = state;
    pod.sinceMs = this.nowMs;
  }
}
