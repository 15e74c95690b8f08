import type { SeededRandom } from "../../../../src/env/index.ts";
import { type CollectionGroup, MosaikError } from "../../../../src/index.ts";
import type { RunReport } from "../../../../src/sim/report.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { defineSet } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { groupOf, type Pod, type Pods, PROBED } from "./pods.ts";

const Writes = defineSet<number>("writes");
const REQUEST_EVERY_MS = 400;

/** Sends requests to the ready pods, as a load balancer does, and checks what they answer. */
export class Application {
  readonly operations = { ok: 0, notApplied: 0, unknown: 0 } satisfies RunReport["operations"];
  /** Voters that have returned, and cannot know yet that their group was recovered. They get no requests. */
  exempt: readonly Pod[] = [];
  readonly #simulation: Simulation;
  readonly #pods: Pods;
  readonly #random: SeededRandom;
  /** For each group in use, when each write was acknowledged. */
  readonly #acknowledgedUs = new Map([[PROBED, new Map<number, number>()]]);
  readonly #notApplied: number[] = [];
  readonly #wereReady = new WeakSet<Pod>();
  #sequence = 0;
  #isStopped = false;
  #hasRecovered = false;

  constructor(simulation: Simulation, pods: Pods) {
    this.#simulation = simulation;
    this.#pods = pods;
    this.#random = simulation.random.fork("fleet-requests");
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      const ready = this.#pods.ready.filter((pod) => !this.exempt.includes(pod));
      if (new Set(ready.map((pod) => this.#pods.incarnationOf(pod, PROBED))).size > 1)
        throw new RunViolation("one-ready-group", `two groups are ready among ${ready.map(({ node }) => node.name)}`);
      for (const pod of this.#pods.running) this.#checkStaysReady(pod);
      if (ready.length > 0)
        this.#request(this.#random.pick(ready)).catch((error) => this.#simulation.world.fail(error));
      await this.#simulation.sleep(REQUEST_EVERY_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** From now on, each request also writes to this group. */
  use(name: string): void {
    this.#acknowledgedUs.set(name, new Map());
  }

  /** Recovers a group on its survivor, which may lack the writes of the last second before the others were lost. */
  async recover(group: CollectionGroup, lostUs: number): Promise<void> {
    this.#hasRecovered = true;
    await group.recover({ acceptDataLoss: true });
    await group.sync();
    this.excuseWritesSince(group.name, lostUs - 1_000_000, (id) => group.collection(Writes).has(id));
  }

  excuseWritesSince(name: string, sinceUs: number, isKept = (_id: number) => false): void {
    const acknowledgedUs = this.#acknowledgedUs.get(name);
    for (const [id, atUs] of acknowledgedUs ?? []) if (atUs >= sinceUs && !isKept(id)) acknowledgedUs?.delete(id);
  }

  /** Writes to each group on a pod, which must then have all earlier writes, and none that failed. @throws RunViolation; the error of a write */
  async write(pod: Pod): Promise<void> {
    for (const [name, acknowledgedUs] of [...this.#acknowledgedUs]) {
      const earlier = [...acknowledgedUs.keys()];
      const id = ++this.#sequence;
      const writes = groupOf(pod, name).collection(Writes);
      await writes.add(id).catch((error: unknown) => {
        if (MosaikError.is(error) && error.outcome === "not-applied") this.#notApplied.push(id);
        throw error;
      });
      acknowledgedUs.set(id, this.#simulation.world.nowUs);
      this.operations.ok++;
      const lost = earlier.filter((one) => acknowledgedUs.has(one) && !writes.has(one)).length;
      if (lost > 0)
        throw new RunViolation("ready-has-writes", `${pod.node.name} is ready, but lacks ${lost} writes to ${name}`);
      const phantom = this.#notApplied.find((one) => writes.has(one));
      if (phantom !== undefined)
        throw new RunViolation("outcomes", `write ${phantom} failed as not applied, but ${pod.node.name} has it`);
    }
  }

  /** A group that the probe does not name never takes a pod out of service, for example while it forms. */
  #checkStaysReady(pod: Pod): void {
    if (pod.node.isPaused) return;
    // A returned voter leaves the service until it has joined the recovered group.
    if (this.#hasRecovered && pod.node.network.status().problems.some(({ code }) => code === "outranked")) return;
    const obstacle = pod.probe();
    if (obstacle === undefined) this.#wereReady.add(pod);
    else if (this.#wereReady.has(pod) && !obstacle.includes(PROBED))
      throw new RunViolation("stays-ready", `${pod.node.name} is no longer ready: ${obstacle}`);
  }

  async #request(pod: Pod): Promise<void> {
    try {
      await this.write(pod);
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      this.operations[error.outcome === "unknown" ? "unknown" : "notApplied"]++;
    }
  }
}
