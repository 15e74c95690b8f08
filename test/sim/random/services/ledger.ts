import { isDeepStrictEqual } from "node:util";
import { MosaikError } from "../../../../src/env/index.ts";
import type { PeerId } from "../../../../src/identity/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { RunViolation, type ServiceInvariantName } from "../../invariants/index.ts";
import { GIVEN_UP } from "../streams/stage.ts";
import { type CallPlan, PATIENT_MS, type Reply, type Request, type Service } from "./plan.ts";

/** How late a timer may be. */
const SLACK_MS = 20;
/** How long a cancellation may take to reach the handler, in the absence of faults. */
const CANCEL_MS = 200;

/** One run of a handler. */
export interface HandlerRun {
  readonly server: SimulatedNode;
  /** The process of `server` that runs the handler. */
  readonly life: number;
  readonly startUs: number;
  /** Reads the signal only on demand, as most handlers never do. */
  readonly isAborted: () => boolean;
  /** Undefined while the handler runs. */
  result: "replied" | "rejected" | "threw" | undefined;
}

export interface CallRecord {
  readonly request: Request;
  readonly plan: CallPlan;
  readonly service: Service;
  readonly caller: SimulatedNode;
  /** The process of `caller` that made the call. */
  readonly life: number;
  /** No fault other than a graceful restart can affect this call. */
  isCalm: boolean;
  readonly runs: HandlerRun[];
  /** `ok`, `aborted` or an error code. Undefined while the caller waits. */
  ending: string | undefined;
  isNotApplied: boolean;
}

const EXPECTED_ENDINGS: Readonly<Record<string, string>> = {
  reply: "ok",
  throw: "call-failed",
  reject: "call-rejected",
};

/** Records what callers and handlers see, and fails the run as soon as that breaks a guarantee. */
export class CallLedger {
  readonly operations = { ok: 0, notApplied: 0, unknown: 0 };
  /** How often calls ended in each way, and how often the rarer paths were taken. */
  readonly effects: Record<string, number> = {};
  readonly #simulation: Simulation;
  readonly #calls: CallRecord[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  /** No live process has a call in flight or a handler running. */
  get isIdle(): boolean {
    return this.#calls.every(
      ({ caller, life, ending, runs }) =>
        (ending !== undefined || caller.machine.life !== life) &&
        runs.every((run) => run.result !== undefined || run.server.machine.life !== run.life),
    );
  }

  /** All networks are about to close, which may fail any call in flight. */
  onShutdown(): void {
    for (const call of this.#calls) call.isCalm = false;
  }

  count(effect: string): void {
    this.effects[effect] = (this.effects[effect] ?? 0) + 1;
  }

  onCall(caller: SimulatedNode, service: Service, plan: CallPlan, isCalm: boolean): CallRecord {
    const { behavior, workMs, pad } = plan;
    const request = { id: this.#calls.length, behavior, workMs, pad };
    const call: CallRecord = {
      request,
      plan,
      service,
      caller,
      life: caller.machine.life,
      isCalm,
      runs: [],
      ending: undefined,
      isNotApplied: false,
    };
    this.#calls.push(call);
    const limitMs = Math.min(plan.timeoutMs, plan.abortMs ?? plan.timeoutMs);
    soonAfter(caller, limitMs, () => {
      if (call.ending === undefined) this.#fail("call-ends", call, `is still open after ${limitMs} ms`);
    });
    return call;
  }

  /** A handler starts. @returns the reply that identifies it */
  onRun(run: HandlerRun, service: Service, request: Request, from: PeerId): Reply {
    const call = this.#calls[request.id];
    if (call === undefined) throw new RunViolation("call-matches", `no caller sent request ${request.id}`);
    const { server } = run;
    const previous = call.runs.at(-1);
    const count = call.runs.push(run);
    this.#simulation.trace.add(server.name, `runs call ${request.id}`);
    if (service !== call.service || from !== call.caller.peerId || !isDeepStrictEqual(request, call.request))
      this.#fail("call-matches", call, "reached a handler with a different service, caller or request");
    if ((call.plan.to ?? server.name) !== server.name) this.#fail("call-matches", call, `was for ${call.plan.to}`);
    if (call.isNotApplied) this.#fail("call-not-applied", call, `ran after it had failed with ${call.ending}`);
    // With faults, the handler's error may have been lost with its link, and then an idempotent call is rightly repeated.
    if (call.isCalm && (previous?.result === "threw" || previous?.result === "rejected"))
      this.#fail("call-no-failover", call, `ran again after its handler ${previous.result}`);
    if (count > (service.idempotent && !call.isCalm ? 3 : 1)) this.#fail("call-once", call, `ran ${count} times`);
    if (count > 1) this.count(`run-${count}`);
    if (server === call.caller) this.count("local");
    this.#expectAbort(call, run, call.isCalm && call.ending !== undefined ? CANCEL_MS : call.plan.timeoutMs);
    return { id: request.id, run: count - 1, pad: request.pad };
  }

  onReply(call: CallRecord, reply: Reply): void {
    this.operations.ok++;
    this.#checkAnswer(call, reply, "replied");
    this.#end(call, "ok");
  }

  /** @throws the error, if `call` is not documented to throw it */
  onError(call: CallRecord, error: unknown): void {
    if (error !== GIVEN_UP && !MosaikError.is(error)) throw error;
    // The signal's own reason is thrown only for a call that was not sent.
    call.isNotApplied = !MosaikError.is(error) || error.outcome === "not-applied";
    const ending = MosaikError.is(error) ? error.code : "aborted";
    if (call.isNotApplied && call.runs.length > 0)
      this.#fail("call-not-applied", call, `failed with ${ending} as not applied, but a handler ran`);
    if (MosaikError.is(error, "call-rejected")) this.#checkAnswer(call, error.details.data as Reply, "rejected");
    if (MosaikError.is(error, "call-failed")) {
      const { peer } = error.details;
      if (!call.runs.some(({ server, result }) => server.peerId === peer && result === "threw"))
        this.#fail("call-matches", call, "failed with call-failed, but no handler threw on that server");
    }
    this.operations[call.isNotApplied ? "notApplied" : "unknown"]++;
    this.#end(call, ending);
  }

  #checkAnswer(call: CallRecord, reply: Reply, result: HandlerRun["result"]): void {
    const { id, pad } = call.request;
    if (reply.id !== id || reply.pad !== pad || call.runs[reply.run]?.result !== result)
      this.#fail("call-matches", call, `got the answer of run ${reply.run} of call ${reply.id} as ${result}`);
  }

  #end(call: CallRecord, ending: string): void {
    const { plan, caller, request } = call;
    call.ending = ending;
    this.count(ending);
    this.#simulation.trace.add(caller.name, `call ${request.id} ends: ${ending}`);
    if (!call.isCalm) return;
    for (const run of call.runs) this.#expectAbort(call, run, CANCEL_MS);
    if (plan.timeoutMs < PATIENT_MS || plan.abortMs !== undefined) return;
    this.count("had-to-succeed");
    if (ending !== EXPECTED_ENDINGS[plan.behavior])
      this.#fail("call-succeeds", call, `ended with ${ending}, although there was no fault`);
  }

  #expectAbort(call: CallRecord, run: HandlerRun, withinMs: number): void {
    if (run.result !== undefined || run.server.machine.life !== run.life) return;
    soonAfter(run.server, withinMs, () => {
      if (run.result === undefined && !run.isAborted())
        this.#fail("call-signal", call, "has no caller that waits, but its handler's signal has not aborted");
    });
  }

  #fail(invariant: ServiceInvariantName, { request, service, caller, runs }: CallRecord, what: string): void {
    const where = runs.map(({ server }) => server.name).join(", ") || "no server";
    const call = `call ${request.id} (${service.definition.name}, ${request.behavior}, from ${caller.name}, run on ${where})`;
    this.#simulation.world.fail(new RunViolation(invariant, `${call} ${what}`));
  }
}

/** Uses the node's own timers, so the check is dropped if the process dies. The second timer lets a paused process catch up first. */
function soonAfter({ machine: { env } }: SimulatedNode, ms: number, check: () => void): void {
  env.after(ms, () => env.after(SLACK_MS, check));
}
