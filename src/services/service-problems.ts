import { describePeer } from "../discovery/index.ts";
import type { ServiceContext } from "./context.ts";

/** A rolling restart may leave a service without a server for this long. */
const NO_SERVER_AFTER_MS = 10_000;
/** Fewer calls show nothing about a service. */
const CALLS_MIN = 5;
/**
 * The share of its weight that a call keeps with each second, which halves it in about seven. The latest calls keep all
 * of it.
 */
const KEPT_PER_SECOND = 0.9;
const LATEST_CALLS = 10;
/** A service is no longer failing once no call has failed for this long. */
const FAILING_LASTS_MS = 60_000;

/** Reports `no-server` and `service-failing` for one service on this node. */
export class ServiceProblems {
  isFailing = false;
  readonly #context: ServiceContext;
  readonly #calls = new RecentFailures();
  readonly #handlers = new RecentFailures();
  #noServerSinceMs: number | undefined;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /**
   * Called once per second.
   *
   * @param lacksServer - one of this node's clients has no server
   */
  check(lacksServer: boolean): void {
    const { env, problems, counters, directory, service } = this.#context;
    const { name } = service;
    const nowMs = env.clock.monotonicMs();
    this.#noServerSinceMs = lacksServer ? (this.#noServerSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#noServerSinceMs ?? nowMs) < NO_SERVER_AFTER_MS) problems.end("no-server", name);
    else {
      const fix = "start a process that calls `serve` for it, or check `require` on both sides";
      problems.begin("no-server", name, `service \`${name}\` has clients but no server that takes their calls: ${fix}`);
    }

    const { calls, callsFailed, callsUnserved, callErrors, handled, handledFailed } = counters;
    const answered = calls - callsFailed + (callErrors.get("call-rejected") ?? 0);
    const doCallsFail = this.#calls.update(answered + callsUnserved, callsUnserved, nowMs) && !lacksServer;
    // `no-server` explains these failures, and they show nothing about the next server.
    if (lacksServer) this.#calls.forget();
    this.isFailing = this.#handlers.update(handled, handledFailed, nowMs) || doCallsFail;
    if (!this.isFailing) return problems.end("service-failing", name);
    const cause = counters.wasSchemaMismatch
      ? "fail with `schema-rejected`: give its clients and servers compatible schemas"
      : "fail or time out: check the logs and the load of its servers";
    const message = doCallsFail
      ? `most calls to service \`${name}\` ${cause}`
      : `the handler of service \`${name}\` fails most calls on ${describePeer(directory.selfId, directory.self)}: that node's log has the errors`;
    problems.begin("service-failing", name, message);
  }

  close(): void {
    const { problems, service } = this.#context;
    problems.end("no-server", service.name);
    problems.end("service-failing", service.name);
  }
}

/** Follows two counters, and weighs recent calls more. */
class RecentFailures {
  #seenCalls = 0;
  #seenFailed = 0;
  #calls = 0;
  #failed = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  /** Returns whether at least half of the recent calls failed. */
  update(calls: number, failed: number, nowMs: number): boolean {
    const kept = this.#calls > LATEST_CALLS ? KEPT_PER_SECOND : 1;
    this.#calls = this.#calls * kept + calls - this.#seenCalls;
    this.#failed = this.#failed * kept + failed - this.#seenFailed;
    if (failed > this.#seenFailed) this.#failedAtMs = nowMs;
    this.#seenCalls = calls;
    this.#seenFailed = failed;
    return this.#calls >= CALLS_MIN && 2 * this.#failed >= this.#calls && nowMs - this.#failedAtMs < FAILING_LASTS_MS;
  }

  forget(): void {
    this.#calls = 0;
    this.#failed = 0;
  }
}
