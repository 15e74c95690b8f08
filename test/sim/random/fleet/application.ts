import type { SeededRandom } from "../../../../src/env/index.ts";
import { defineSet, MosaikError } from "../../../../src/index.ts";
import type { RunReport } from "../../../../src/sim/report.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Pod, Pods } from "./pods.ts";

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
  /** When each write was acknowledged. */
  readonly #acknowledgedUs = new Map<number, number>();
  #sequence = 0;
  #isStopped = false;

  constructor(simulation: Simulation, pods: Pods) {
    this.#simulation = simulation;
    this.#pods = pods;
    this.#random = simulation.random.fork("fleet-requests");
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      const ready = this.#pods.ready.filter((pod) => !this.exempt.includes(pod));
      if (new Set(ready.map((pod) => this.#pods.incarnationOf(pod))).size > 1)
        throw new RunViolation("one-ready-group", `two groups are ready among ${ready.map(({ node }) => node.name)}`);
      if (ready.length > 0)
        this.#request(this.#random.pick(ready)).catch((error) => this.#simulation.world.fail(error));
      await this.#simulation.sleep(REQUEST_EVERY_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** `recover` may lose the writes that had not reached the survivor. */
  excuseLastWrites({ group }: Pod, sinceUs: number): void {
    for (const [id, atUs] of this.#acknowledgedUs)
      if (atUs >= sinceUs && !group.collection(Writes).has(id)) this.#acknowledgedUs.delete(id);
  }

  /** Writes on a pod, which must then have all earlier writes. @throws RunViolation; the error of the write */
  async write({ node, group }: Pod): Promise<void> {
    const earlier = [...this.#acknowledgedUs.keys()];
    const id = ++this.#sequence;
    const writes = group.collection(Writes);
    await writes.add(id);
    this.#acknowledgedUs.set(id, this.#simulation.world.nowUs);
    this.operations.ok++;
    const lost = earlier.filter((one) => this.#acknowledgedUs.has(one) && !writes.has(one));
    if (lost.length > 0)
      throw new RunViolation("ready-has-writes", `${node.name} is ready, but lacks ${lost.length} acknowledged writes`);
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
