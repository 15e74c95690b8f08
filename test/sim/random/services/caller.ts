import type { ServiceClient } from "../../../../src/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { GIVEN_UP, Program, pauseOf } from "../streams/stage.ts";
import type { CallRecord } from "./ledger.ts";
import { type CallPlan, drawCall, type Reply, type Request, type Service } from "./plan.ts";
import type { ServiceRunContext } from "./stage.ts";

/** An application that calls one service from several loops. During faults, it sometimes replaces its client while calls are in flight. */
export class Caller extends Program<ServiceRunContext> {
  readonly service: Service;
  /** Its network is closing, so it starts no more calls. */
  isStopped = false;
  #client: ServiceClient<Request, Reply>;

  constructor(stage: ServiceRunContext, node: SimulatedNode, service: Service) {
    super(stage, node);
    this.service = service;
    this.#client = this.#connect();
  }

  get isActive(): boolean {
    return this.isAlive && !this.isStopped && !this.stage.isOver;
  }

  get serverCount(): number {
    return this.#client.servers.length;
  }

  async run(): Promise<void> {
    await Promise.all(Array.from({ length: this.stage.plan.loops }, () => this.#loop()));
  }

  /** Starts a few calls within the next milliseconds, so that some cross a server's notice that it is closing. */
  burst(): void {
    const { random, plan } = this.stage;
    for (let i = 0; i < 3; i++) {
      this.node.machine.env.after(random.below(2_000) / 1_000, () => {
        if (this.isActive) this.start(drawCall(random, plan));
      });
    }
  }

  /** Starts one call. `ended` resolves on success and on failure. */
  start(plan: CallPlan): { readonly call: CallRecord; readonly ended: Promise<void> } {
    const { ledger, simulation, isCalm } = this.stage;
    const call = ledger.onCall(this.node, this.service, plan, isCalm);
    const to = plan.to === undefined ? undefined : simulation.node(plan.to).peerId;
    const signal = plan.abortMs === undefined ? undefined : this.#abortAfter(plan.abortMs);
    const request = { ...call.request };
    const replying = this.#client.call(request, { timeoutMs: plan.timeoutMs, signal, to });
    // A request that is encoded only when a server is free, or again for a repeat, would arrive changed.
    request.pad = "changed after the call";
    const ended = this.stage.waits
      .watch(this.node, "call", replying)
      .then(
        (reply) => ledger.onReply(call, reply),
        (error: unknown) => ledger.onError(call, error),
      )
      .catch((error: unknown) => simulation.world.fail(error));
    return { call, ended };
  }

  async #loop(): Promise<void> {
    const { random, plan, waits } = this.stage;
    while (this.isActive) {
      if (!this.stage.isCalm && random.chance(1, 100)) {
        void waits.watch(this.node, "client.close", this.#client.close());
        this.#client = this.#connect();
      }
      await this.start(drawCall(random, plan)).ended;
      await pauseOf(this.node, random.between(0, 200));
    }
  }

  #connect(): ServiceClient<Request, Reply> {
    const client = this.node.network.services.connect(this.service.definition);
    this.stage.waits.watch(this.node, "client.closed", client.closed);
    return client;
  }

  #abortAfter(ms: number): AbortSignal {
    const controller = new AbortController();
    this.node.machine.env.after(ms, () => controller.abort(GIVEN_UP));
    return controller.signal;
  }
}
