import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import type { CollectionGroup } from "../../../../src/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { PendingCalls } from "../nodes/waits.ts";
import type { CollectionsPlan } from "./plan.ts";

/** The timeout of one operation. */
const TIMEOUT_MS = 3_000;
const DEATH_POLL_MS = 500;
/** Codes of errors that a call may give while members are cut off, paused or down. */
const EXPLAINED = ["group-offline", "outcome-unknown", "overloaded", "closed"] as const;

/** The state that the programs of one run share. */
export interface CollectionsRunContext {
  readonly simulation: Simulation;
  readonly waits: PendingCalls;
  readonly operations: { ok: number; notApplied: number; unknown: number };
  readonly plan: Pick<CollectionsPlan, "thinkMsMax">;
  /** All faults are over, and all members have recovered. From now on no call may fail. */
  isCalm: boolean;
  /** Programs end after their present operation. */
  isOver: boolean;
  /** A client has started to fill the group, which explains `group-full`. */
  mayBeFull: boolean;
}

/** The member of one process. */
export interface Home {
  readonly node: SimulatedNode;
  readonly life: number;
  readonly group: CollectionGroup;
}

export function isAlive({ node, life, group }: Home): boolean {
  return node.isUp && node.machine.life === life && group.state !== "closed";
}

/** What the clients of a run do. They all share the object. */
export interface Activity {
  /** Does one operation. @throws RunViolation */
  operate(client: Client): Promise<void>;
  /** Checks what this member shows in this turn. @throws RunViolation */
  look?(client: Client): void;
}

/** One use of collections, with the rules that must hold for it. */
export interface Usage extends Activity {
  /** Checks the last state, once no client calls any more and all members are equal. @throws RunViolation */
  evaluate(member: Home): void;
}

/** What is known of a call. `failed`: it had no effect. */
export type CallResult<T> =
  | { readonly type: "ok"; readonly value: T }
  | { readonly type: "failed" | "unknown"; readonly error: unknown };

/** A client of one member, until its process ends. It calls, waits, thinks, and calls again, on the node's own clock. */
export class Client {
  readonly id: number;
  readonly home: Home;
  readonly random: SeededRandom;
  readonly #context: CollectionsRunContext;
  #sequence = 0;
  #hasEnded = false;

  constructor(context: CollectionsRunContext, home: Home, id: number) {
    this.#context = context;
    this.home = home;
    this.id = id;
    this.random = context.simulation.random.fork(`collections/client/${id}`);
  }

  get group(): CollectionGroup {
    return this.home.group;
  }
  /** True if the client waits for nothing: its last operation ended, or its process did. */
  get isDone(): boolean {
    return this.#hasEnded || !isAlive(this.home);
  }

  /** True once the client should finish its operation. */
  get isStopping(): boolean {
    return this.#context.isOver || !isAlive(this.home);
  }

  /** @param activities - picks the next operation among these */
  run(activities: readonly Activity[]): Promise<void> {
    return this.runProgram(() => this.#operate(activities));
  }

  /** Runs one program instead of random operations. */
  async runProgram(program: (client: Client) => Promise<void>): Promise<void> {
    await untilClosed(program(this));
    this.#hasEnded = true;
  }

  /** Waits for calls on any member. Those of a killed process never settle, so its death ends the wait too. */
  async unlessDead({ node, life }: Home, calls: Promise<unknown>): Promise<void> {
    const settled = calls.then(() => true);
    while (node.machine.life === life) {
      if (await Promise.race([settled, this.#context.simulation.sleep(DEATH_POLL_MS)])) return;
    }
  }

  async #operate(activities: readonly Activity[]): Promise<void> {
    const { waits } = this.#context;
    await waits.ends(this.home.node, "when.online", this.group.when.online());
    while (!this.isStopping) {
      await this.#think();
      if (this.isStopping) break;
      await this.random.pick(activities).operate(this);
      for (const activity of activities) if (isAlive(this.home)) activity.look?.(this);
    }
  }

  /** A number that no other call of the run uses. */
  unique(): number {
    return this.id * 1_000_000 + this.#sequence++;
  }

  /**
   * Waits for a call of the product, and counts it.
   *
   * @param isExpected - true for an error that the caller provoked
   * @param home - the member that is called
   * @throws RunViolation `unexplained-failure`
   */
  async call<T>(
    what: string,
    call: (options: { readonly timeoutMs: number }) => Promise<T>,
    isExpected: (error: unknown) => boolean = () => false,
    { node }: Home = this.home,
  ): Promise<CallResult<T>> {
    const { waits, operations, isCalm } = this.#context;
    try {
      const value = await waits.watch(node, what, call({ timeoutMs: TIMEOUT_MS }));
      operations.ok++;
      return { type: "ok", value };
    } catch (error) {
      const isUnknown = MosaikError.is(error) && (error.outcome === "unknown" || error.outcome === "applied");
      operations[isUnknown ? "unknown" : "notApplied"]++;
      const isFull = this.#context.mayBeFull && MosaikError.is(error, "group-full");
      if (!isExpected(error) && (isCalm || !(isFull || MosaikError.is(error, ...EXPLAINED)))) {
        const when = isCalm ? "although all is well" : "which no fault explains";
        throw new RunViolation("unexplained-failure", `${what} on ${node.name}: ${error}, ${when}`, error);
      }
      return { type: isUnknown ? "unknown" : "failed", error };
    }
  }

  #think(): Promise<void> {
    return pause(this.home, this.random.between(1, this.#context.plan.thinkMsMax));
  }
}

/** Waits for a program, which ends with its group: from then on all calls and reads throw `closed`. */
export async function untilClosed(program: Promise<void>): Promise<void> {
  try {
    await program;
  } catch (error) {
    if (!MosaikError.is(error, "closed")) throw error;
  }
}

/** Waits on the node's own clock. The wait never ends if the node dies. */
export function pause({ node }: Home, ms: number): Promise<void> {
  return new Promise((resolve) => node.machine.env.after(ms, resolve));
}
