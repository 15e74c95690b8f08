import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { WorkloadGroup } from "./workload.ts";

interface OpenWait {
  readonly node: SimulatedNode;
  readonly life: number;
  readonly what: string;
}

/** Collects the calls that wait, to check at the end that each of them ended. Calls of a process that died do not count. */
export class PendingCalls {
  readonly #sleep: (ms: number) => Promise<void>;
  readonly #open = new Set<OpenWait>();
  #settled = 0;

  /** @param sleep - on the simulator's own clock */
  constructor(sleep: (ms: number) => Promise<void>) {
    this.#sleep = sleep;
  }

  /** The number of calls that ended, with any outcome. */
  get settled(): number {
    return this.#settled;
  }

  /** Notes the call, and returns the same promise. */
  watch<T>(node: SimulatedNode, what: string, promise: Promise<T>): Promise<T> {
    const wait = { node, life: node.machine.life, what };
    this.#open.add(wait);
    const settle = (): void => {
      this.#settled++;
      this.#open.delete(wait);
    };
    promise.then(settle, settle);
    return promise;
  }

  /** Waits for the call, but not longer than its process lives. Undefined if the call was refused, or if the process died. */
  async outcome<T>(node: SimulatedNode, what: string, promise: Promise<T>): Promise<{ readonly value: T } | undefined> {
    const { life } = node.machine;
    let outcome: { readonly value: T } | undefined;
    let isOver = false;
    let bug: unknown;
    this.watch(node, what, promise).then(
      (value) => {
        outcome = { value };
        isOver = true;
      },
      (error: unknown) => {
        if (!MosaikError.is(error)) bug = error;
        isOver = true;
      },
    );
    while (!isOver && node.machine.life === life) await this.#sleep(5);
    if (bug !== undefined) throw bug;
    return node.machine.life === life ? outcome : undefined;
  }

  /** True if the call succeeded, and its process still lives. */
  async ends(node: SimulatedNode, what: string, promise: Promise<unknown>): Promise<boolean> {
    return (await this.outcome(node, what, promise)) !== undefined;
  }

  /** Begins a wait of any kind, which may be aborted later. Its outcome does not matter, but it must end. */
  begin(node: SimulatedNode, group: WorkloadGroup, random: SeededRandom): void {
    const names = Object.keys(group.when) as (keyof WorkloadGroup["when"])[];
    const name = random.pick(names.sort());
    const controller = new AbortController();
    const options = { signal: controller.signal };
    const wait = (): Promise<unknown> => {
      if (name === "reaches") return group.when.reaches(group.position + random.below(400), options);
      if (name === "leaderIs") return group.when.leaderIs(random.pick(group.members).id, options);
      return group.when[name](options);
    };
    this.watch(node, `when.${name}`, wait()).catch((error: unknown) => {
      if (!MosaikError.is(error) && error !== ABORTED) throw error;
    });
    if (random.chance(1, 3)) node.machine.env.after(random.between(1, 5_000), () => controller.abort(ABORTED));
  }

  /** Called after all running networks were closed. @throws RunViolation `waits-end` */
  check(): void {
    const left = [...this.#open].filter(({ node, life }) => node.machine.life === life);
    if (left.length === 0) return;
    const texts = left.map(({ node, what }) => `${what} of ${node.name}`);
    throw new RunViolation(
      "waits-end",
      `${left.length} waits did not end though all is closed: ${texts.slice(0, 5).join(", ")}`,
    );
  }
}

const ABORTED = new Error("given up");
