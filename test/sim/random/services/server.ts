import { type Call, type Handle, Rejection } from "../../../../src/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import { pauseOf } from "../streams/stage.ts";
import { blocker } from "./blocker.ts";
import type { HandlerRun } from "./ledger.ts";
import type { Reply, Request, Service } from "./plan.ts";
import type { ServiceRunContext } from "./stage.ts";

/** One `serve` of a service. Its handler does what each request asks for. */
export class Server {
  readonly #stage: ServiceRunContext;
  readonly #node: SimulatedNode;
  readonly #service: Service;
  readonly #handle: Handle;
  readonly #block: (ms: number) => void;
  #running = 0;
  /** Every handler waits for its signal, whatever the request asks for. */
  isHanging = false;

  constructor(stage: ServiceRunContext, node: SimulatedNode, service: Service) {
    this.#stage = stage;
    this.#node = node;
    this.#service = service;
    this.#block = blocker(node);
    const { concurrency } = stage.plan;
    const handler = (request: Request, call: Call): Reply | Promise<Reply> => this.#handleCall(request, call);
    this.#handle = node.network.services.serve(service.definition, handler, { concurrency });
    stage.waits.watch(node, "server.closed", this.#handle.closed);
  }

  close(): Promise<void> {
    return this.#stage.waits.watch(this.#node, "server.close", this.#handle.close());
  }

  #handleCall(request: Request, call: Call): Reply | Promise<Reply> {
    const { ledger, plan, simulation } = this.#stage;
    const server = this.#node;
    const run: HandlerRun = {
      server,
      life: server.machine.life,
      startUs: simulation.world.nowUs,
      isAborted: () => call.signal.aborted,
      result: undefined,
    };
    const reply = ledger.onRun(run, this.#service, request, call.from.id);
    if (++this.#running === plan.concurrency) ledger.count("at-capacity");
    if (this.#running > plan.concurrency) {
      const text = `${server.name} runs ${this.#running} handlers with a concurrency of ${plan.concurrency}`;
      simulation.world.fail(new RunViolation("call-concurrency", text));
    }
    const finish = (): Reply => this.#finish(run, request, reply);
    if (this.isHanging || request.behavior === "hang") return this.#untilAborted(call.signal).then(finish);
    // Makes the server yield, so that calls queue there. Its timers do not follow the jump of its clock, which would delay its own calls.
    if (request.workMs === 0 && !this.#stage.isCalm && !plan.callers.includes(server.name)) this.#block(5);
    return request.workMs === 0 ? finish() : pauseOf(server, request.workMs).then(finish);
  }

  async #untilAborted(signal: AbortSignal): Promise<void> {
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    this.#stage.ledger.count("handler-aborted");
  }

  #finish(run: HandlerRun, { behavior }: Request, reply: Reply): Reply {
    this.#running--;
    if (behavior === "reject") {
      run.result = "rejected";
      throw new Rejection("as-requested", reply);
    }
    if (behavior === "throw" || behavior === "hang") {
      run.result = "threw";
      throw new Error("thrown as requested");
    }
    run.result = "replied";
    return reply;
  }
}
