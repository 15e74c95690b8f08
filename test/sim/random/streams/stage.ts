import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import { hash, UniqueId } from "../../../../src/identity/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import type { PendingCalls } from "../nodes/waits.ts";
import type { StreamJudge } from "./checker.ts";
import type { Hostility } from "./hostile/hostility.ts";
import type { StreamPlan } from "./plan.ts";

/** The state that the programs of one run share. */
export interface StreamRunContext {
  readonly simulation: Simulation;
  readonly plan: StreamPlan;
  readonly evaluate: StreamJudge;
  readonly waits: PendingCalls;
  readonly random: SeededRandom;
  readonly hostility: Hostility;
  /** Faults are over. No program closes or gives up any more, and values are small. */
  isHealed: boolean;
  /** The run is over, and programs end. */
  isOver: boolean;
}

export const GIVEN_UP = new Error("given up");

/** Waits on the node's own clock. The wait stops while the node is paused, and never ends if the node dies. */
export function pauseOf(node: SimulatedNode, ms: number): Promise<void> {
  return new Promise((resolve) => node.machine.env.after(ms, resolve));
}

/** The id of a stream in the protocol. */
export function streamIdOf({ network }: SimulatedNode, name: string): UniqueId {
  return UniqueId.derive(network.id, UniqueId.toBytes(hash(name)));
}

/** Rethrows errors other than the expected ones: an aborted call, or a closed handle. */
export function expectEnd(error: unknown): void {
  if (error !== GIVEN_UP && !MosaikError.is(error, "closed")) throw error;
}

/** A program in one life of its node. */
export abstract class Program<Context = StreamRunContext> {
  readonly node: SimulatedNode;
  readonly life: number;
  protected readonly stage: Context;

  constructor(stage: Context, node: SimulatedNode) {
    this.stage = stage;
    this.node = node;
    this.life = node.machine.life;
  }

  get isAlive(): boolean {
    return this.node.isUp && this.node.machine.life === this.life;
  }

  abstract run(): Promise<void>;
}
