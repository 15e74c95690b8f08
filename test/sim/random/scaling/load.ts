import type { SeededRandom } from "../../../../src/env/index.ts";
import { defineQueue, defineSet, type Job, MosaikError } from "../../../../src/index.ts";
import type { RunReport } from "../../../../src/sim/report.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import type { Fleet, Pod } from "./fleet.ts";

const Writes = defineSet<number>("writes");
/** The value of a job is the duration of its first run, in milliseconds. */
const Jobs = defineQueue<number>("jobs");
/** `network.close()` lets jobs run for this long, and then hands them back. */
const GRACE_MS = 5_000;

/** The writes and jobs of the application, with the options that it gets by default. */
export class Load {
  readonly operations = { ok: 0, notApplied: 0, unknown: 0 } satisfies RunReport["operations"];
  readonly #simulation: Simulation;
  readonly #fleet: Fleet;
  readonly #random: SeededRandom;
  readonly #acknowledged: number[] = [];
  readonly #notApplied: number[] = [];
  readonly #jobs = new Map<string, { starts: number; succeededOn?: string }>();
  #sequence = 0;

  constructor(simulation: Simulation, fleet: Fleet) {
    this.#simulation = simulation;
    this.#fleet = fleet;
    this.#random = simulation.random.fork("scaling-load");
  }

  /** With one attempt, a job fails if the group loses track of its worker. */
  startWorker(pod: Pod): void {
    pod.group.collection(Jobs).work((job) => this.#handle(pod, job), { concurrency: 2, attempts: 1 });
  }

  /** @throws RunViolation if the write fails, unless its process is stopping */
  async write(pod: Pod, when: string): Promise<void> {
    const { group } = pod;
    const id = ++this.#sequence;
    try {
      await group.collection(Writes).add(id);
      this.#acknowledged.push(id);
      this.operations.ok++;
    } catch (error) {
      this.operations[MosaikError.is(error) && error.outcome === "unknown" ? "unknown" : "notApplied"]++;
      if (MosaikError.is(error) && error.outcome === "not-applied") this.#notApplied.push(id);
      if (pod.group !== group || pod.state === "closing" || pod.state === "down") return;
      throw this.#fleet.violation("survives-scaling", `a write on ${pod.name} failed ${when}: ${error}`, error);
    }
  }

  /** Writes on the ready servers until the action ends. No write may fail. */
  async writeDuring(what: string, action: () => Promise<void>): Promise<void> {
    const { world } = this.#simulation;
    let isOver = false;
    const writes: Promise<void>[] = [];
    const keepWriting = async (): Promise<void> => {
      while (!isOver) {
        const ready = this.#fleet.servers.filter(({ state }) => state === "ready");
        writes.push(this.write(this.#random.pick(ready), `during ${what}`).catch((error) => world.fail(error)));
        await this.#simulation.sleep(this.#random.between(1, 1_000));
      }
    };
    void keepWriting();
    await action();
    isOver = true;
    await Promise.all(writes);
  }

  /** Adds jobs, and waits until the workers have started some. No process may be killed until `checkJobs` has returned. */
  async addJobs(): Promise<void> {
    const random = this.#random;
    const { servers } = this.#fleet;
    const queue = random.pick(servers).group.collection(Jobs);
    const adds = Array.from({ length: random.pick([1, servers.length, 2 * servers.length + 1]) }, () => {
      const id = `job-${++this.#sequence}`;
      this.#jobs.set(id, { starts: 0 });
      const durationMs = random.chance(1, 4)
        ? random.between(GRACE_MS - 200, 2 * GRACE_MS)
        : random.between(1, GRACE_MS);
      return queue.add(durationMs, { id });
    });
    await Promise.all(adds);
    await this.#simulation.sleep(random.between(0, 500));
  }

  /** Every job must be done in its only attempt. @throws RunViolation */
  async checkJobs(): Promise<void> {
    const fleet = this.#fleet;
    const { group } = this.#random.pick(fleet.servers);
    await group.sync();
    const queue = group.collection(Jobs);
    for (const [id, run] of this.#jobs) {
      const hasEnded = (): boolean => queue.get(id)?.endedAtMs !== undefined;
      await fleet.expect("jobs-survive-close", `${id} must end`, hasEnded);
      const job = queue.get(id);
      if (job?.state === "done" && run.succeededOn !== undefined) continue;
      const handler = run.succeededOn === undefined ? "was aborted or never ran" : `succeeded on ${run.succeededOn}`;
      throw fleet.violation("jobs-survive-close", `${id} ${handler}, and is ${job?.state} (${job?.failure?.reason})`);
    }
    this.#jobs.clear();
  }

  /** Every server must have all acknowledged writes, and none that failed. @throws RunViolation */
  async checkWrites(): Promise<void> {
    const acknowledged = [...this.#acknowledged];
    for (const { name, group } of this.#fleet.servers) {
      await group.sync();
      const lost = acknowledged.find((id) => !group.collection(Writes).has(id));
      if (lost !== undefined)
        throw this.#fleet.violation("survives-scaling", `${name} lacks the acknowledged write ${lost}`);
      const phantom = this.#notApplied.find((id) => group.collection(Writes).has(id));
      if (phantom !== undefined)
        throw this.#fleet.violation("survives-scaling", `write ${phantom} failed as not applied, but ${name} has it`);
    }
  }

  async #handle({ name, node }: Pod, { id, value, signal }: Job<number>): Promise<void> {
    const run = this.#jobs.get(id);
    if (run === undefined || run.succeededOn !== undefined) {
      const text = `${id} runs again on ${name}, after it succeeded on ${run?.succeededOn}`;
      return this.#simulation.world.fail(this.#fleet.violation("jobs-survive-close", text));
    }
    await node.network.clock.sleep(run.starts++ === 0 ? value : 100, { signal });
    run.succeededOn = name;
  }
}
