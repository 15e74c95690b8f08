import type { Client } from "../../../../src/client/index.ts";
import type { CollectionGroup } from "../../../../src/collections/index.ts";
import { type Env, type ErrorCode, MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { CallResult, CollectionsRunContext } from "../collections/client.ts";

const EXPLAINED = ["group-offline", "outcome-unknown", "overloaded", "session-expired", "lease-lost"] as const;

export interface GatewayContext extends CollectionsRunContext {
  /** How often the group has been lost. A call that spans a loss may belong to either history. */
  losses: number;
  lastId: number;
}

/** The writes and locks of a member have the same signatures as those of a client. */
export type Writer = Actor<Pick<Client, "collection">>;

/** An application in one process. */
export class Actor<Store = Client> {
  readonly context: GatewayContext;
  readonly name: string;
  readonly store: Store;
  readonly random: SeededRandom;
  readonly isAlive: () => boolean;
  readonly #env: Env;

  constructor(context: GatewayContext, host: string, store: Store, isAlive = (): boolean => true) {
    this.context = context;
    this.name = `${host}/${this.unique()}`;
    this.store = store;
    this.random = context.simulation.random.fork(this.name);
    this.isAlive = isAlive;
    this.#env = context.simulation.world.env(host);
  }

  unique(): number {
    return ++this.context.lastId;
  }

  /** Some calls give up while their first request is on its way. */
  deadline(): { readonly timeoutMs: number } {
    return { timeoutMs: this.context.isCalm ? 10_000 : this.random.pick([300, 4_000, 10_000, 10_000]) };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#env.after(ms, resolve));
  }

  /** Waits for a call, and counts it. @throws RunViolation `unexplained-failure` */
  async call<T>(what: string, call: Promise<T>, expected: readonly ErrorCode[] = []): Promise<CallResult<T>> {
    const { operations, isCalm, simulation } = this.context;
    try {
      const value = await call;
      operations.ok++;
      return { type: "ok", value };
    } catch (error) {
      simulation.trace.add(this.name, `${what}: ${error}`);
      const codes: readonly ErrorCode[] = isCalm ? expected : [...expected, ...EXPLAINED];
      if (!MosaikError.is(error) || !(codes.includes(error.code) || (error.code === "closed" && this.#isMember)))
        throw new RunViolation("unexplained-failure", `${what} on ${this.name}: ${error}`, error);
      const isUnknown = error.outcome === "unknown" || error.outcome === "applied";
      operations[isUnknown ? "unknown" : "notApplied"]++;
      return { type: isUnknown ? "unknown" : "failed", error };
    }
  }

  get #isMember(): boolean {
    return "sync" in (this.store as Client | CollectionGroup);
  }
}
