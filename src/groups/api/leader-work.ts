import {
  type Backoff,
  backoffMs,
  badOption,
  type Env,
  kindOf,
  LIMITS,
  MosaikError,
  mosaikError,
  tryWithin,
  whenAborted,
  withAnySignal,
} from "../../env/index.ts";
import type { MemberOptions } from "../context/member-context.ts";
import type { Group } from "./types.ts";

export type LeaderWork = Parameters<Group["whileLeader"]>[0];
export type LeaderWorkOptions = NonNullable<Parameters<Group["whileLeader"]>[1]>;

const PAUSE: Backoff = { firstMs: 1_000, maxMs: 30_000 };
/** After this long without an error, the next pause is the shortest again. */
const RECOVERED_MS = 120_000;
/** A shorter outage of something that the work needs is not reported. */
const FAILING_MS = 30_000;

/** What `whileLeader` needs from a group. */
export interface LeaderWorkHost {
  readonly timers: Pick<Env, "after">;
  nowMs(): number;
  /** Undefined unless this node is the leader. */
  leadingTerm(): number | undefined;
  /** As `leadingTerm`, but only while no other node can do the same work. */
  leasedTerm(): number | undefined;
  /**
   * Waits until `probe` returns a value.
   *
   * @throws `closed`; the reason of `signal`
   */
  until<T>(probe: () => T | undefined, signal: AbortSignal | undefined): Promise<T>;
  transferLeadership(): Promise<void>;
  /** Called when an error of the application ends the call. */
  onStopped(): void;
  /** Called for each error while the work keeps failing, and with false if it then succeeds. */
  onFailing(isFailing: boolean): void;
}

/** The errors of one call since its work last succeeded, or went `LIMITS.instabilityMs` without an error. */
class ErrorStreak {
  readonly #host: LeaderWorkHost;
  #first: { readonly atMs: number; readonly term: number } | undefined;
  #lastMs = 0;
  #count = 0;
  #isReported = false;

  constructor(host: LeaderWorkHost) {
    this.#host = host;
  }

  onFailed(term: number): void {
    const nowMs = this.#host.nowMs();
    if (this.#first === undefined || nowMs - this.#lastMs >= LIMITS.instabilityMs) {
      this.#first = { atMs: nowMs, term };
      this.#count = 0;
    }
    this.#lastMs = nowMs;
    // An error transfers the leadership, so if that has come back, the work has probably failed elsewhere too.
    const isRepeated = ++this.#count >= 3 || term !== this.#first.term;
    if (!isRepeated || nowMs - this.#first.atMs < FAILING_MS) return;
    this.#isReported = true;
    this.#host.onFailing(true);
  }

  onFinished(): void {
    if (this.#isReported) this.#host.onFailing(false);
    this.#first = undefined;
    this.#isReported = false;
  }
}

/**
 * Without this check, a mistake would only surface when this node first becomes leader, perhaps months later.
 *
 * @throws `bad-option`
 */
export function checkLeaderWork(work: LeaderWork, { onError }: LeaderWorkOptions): void {
  if (typeof work !== "function") throw badOption("work", `must be a function, got ${kindOf(work)}`);
  if (onError !== undefined && typeof onError !== "function")
    throw badOption("onError", `must be a function, got ${kindOf(onError)}`);
}

/** This is not an error, because other nodes may run the same code with a different `leadership`. */
export function warnIfNeverLeader({ name, isObserver, timing, logger }: MemberOptions): void {
  if (!isObserver && timing.neverLeads !== true) return;
  const reason = `it joined group \`${name}\` with \`leadership: "${isObserver ? "observer" : "never"}"\``;
  const fix = "unless the members that may lead run the same work, use a group that only this program joins";
  logger.warn({ group: name }, `\`whileLeader\` never runs its callback on this node, because ${reason}: ${fix}`);
}

/** The loop of `whileLeader`. Resolves when the group closes. */
export async function runWhileLeader(
  host: LeaderWorkHost,
  work: LeaderWork,
  options: LeaderWorkOptions,
): Promise<void> {
  const { signal } = options;
  const streak = new ErrorStreak(host);
  let failures = 0;
  let failedAtMs = 0;
  for (;;) {
    const term = await host.until(() => host.leasedTerm(), signal).catch(ignoreClosed);
    if (term === undefined) return;
    const outcome = await runOnce(host, term, work, options);
    // Aborted work does not wait for the next term, because a lease that was lost may come back in this one.
    if (outcome === "finished") {
      streak.onFinished();
      await host.until(() => host.leadingTerm() !== term || undefined, signal).catch(ignoreClosed);
    } else if (outcome === "failed") {
      streak.onFailed(term);
      failures = host.nowMs() - failedAtMs > RECOVERED_MS ? 1 : failures + 1;
      failedAtMs = host.nowMs();
      const pause = { timeoutMs: backoffMs(failures, PAUSE), signal };
      await tryWithin(host.timers, pause, (over) => host.until(() => undefined, over)).catch(ignoreClosed);
    }
  }
}

/** @throws what `onError` throws, which by default is the error of `work` */
async function runOnce(
  host: LeaderWorkHost,
  term: number,
  work: LeaderWork,
  { signal, onError = rethrow }: LeaderWorkOptions,
): Promise<"finished" | "aborted" | "failed"> {
  const lost = new AbortController();
  const ended = new AbortController();
  const watch = host
    .until(() => host.leasedTerm() !== term || undefined, ended.signal)
    .then(
      () => lost.abort(mosaikError("closed", "this node is no longer the leader")),
      (cause: unknown) => lost.abort(cause),
    );
  const endListening = whenAborted(signal, (reason) => lost.abort(reason));
  try {
    await work({ term, signal: lost.signal });
    return lost.signal.aborted ? "aborted" : "finished";
  } catch (error) {
    if (lost.signal.aborted) return "aborted";
    // Stops whatever the work has left running.
    ended.abort();
    await reportAndTransfer(host, async () => onError(error), signal);
    return "failed";
  } finally {
    endListening();
    ended.abort();
    await watch;
  }
}

/** Does both concurrently, so that a slow `onError` delays neither the next leader nor a shutdown. */
async function reportAndTransfer(
  host: LeaderWorkHost,
  report: () => Promise<unknown>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const done = new AbortController();
  const interrupted = withAnySignal([signal, done.signal], (either) => host.until(() => undefined, either));
  const reporting = Promise.race([report(), interrupted.catch(() => {})]);
  const [reported] = await Promise.allSettled([reporting, host.transferLeadership()]);
  done.abort();
  if (reported.status === "fulfilled") return;
  host.onStopped();
  throw reported.reason;
}

function rethrow(error: unknown): never {
  throw error;
}

function ignoreClosed(error: unknown): undefined {
  if (MosaikError.is(error, "closed")) return undefined;
  throw error;
}
