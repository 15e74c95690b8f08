import { type CapturedContext, queueMicrotask } from "../../env/index.ts";
import { type JobRecord, type QueueCollection, WORKER_LOST } from "../state/queue/index.ts";
import type { WorkSettings } from "./options.ts";
import { jobFailed, resultOf } from "./outcome-codec.ts";
import type { JobAttempt } from "./types.ts";
import type { Warnings } from "./warnings.ts";

/** How an attempt has ended on this node. `no-verdict`: it was postponed, handed back or cancelled. */
export type LocalEnding =
  | { readonly type: "done"; readonly result: unknown }
  | { readonly type: "failed"; readonly error: unknown; readonly isLastAttempt: boolean }
  | { readonly type: "no-verdict" };

export const NO_VERDICT: LocalEnding = { type: "no-verdict" };

interface Watched {
  readonly job: JobAttempt<unknown>;
  /** The job when the attempt started. */
  readonly record: JobRecord;
  /** The token of its slot. */
  readonly token: number;
  local: LocalEnding | undefined;
  /**
   * The job after the group has ended the attempt. If this member has missed that change, it is `retried` or `unknown`.
   */
  recorded: JobRecord | "retried" | "unknown" | undefined;
}

/**
 * Calls `onCompleted` and `onFailed`. Only this node has the original error or result, and only the group knows whether
 * the attempt counted, so a hook waits for both, in either order. Only `flush` does not wait for the group.
 *
 * Each attempt calls at most one hook, once. If the two sides disagree, the group's record decides.
 *
 * For example, a handler returns a result, but the group has already failed the attempt because its lease expired. The
 * worker calls `onFailed`, and not `onCompleted`.
 */
export class WorkerHooks {
  readonly #queue: string;
  readonly #settings: WorkSettings;
  readonly #context: CapturedContext;
  readonly #warnings: Warnings;
  /** By `nameOf`. */
  readonly #watched = new Map<string, Watched>();

  constructor(queue: string, settings: WorkSettings, context: CapturedContext, warnings: Warnings) {
    this.#queue = queue;
    this.#settings = settings;
    this.#context = context;
    this.#warnings = warnings;
  }

  onStart(job: JobAttempt<unknown>, record: JobRecord, token: number): void {
    this.#watched.set(nameOf(job.id, token), { job, record, token, local: undefined, recorded: undefined });
  }

  onEnded(id: string, token: number, local: LocalEnding): void {
    const watched = this.#watched.get(nameOf(id, token));
    if (watched === undefined) return;
    watched.local ??= local;
    this.#callIfDecided(watched);
  }

  /** @param before - a running job */
  onChange({ id, attempt }: JobRecord, after: JobRecord | undefined): void {
    const watched = this.#watched.get(nameOf(id, attempt?.token ?? 0));
    if (watched === undefined || after?.isRunningAs(watched.token) === true) return;
    watched.recorded ??= after ?? "unknown";
    this.#callIfDecided(watched);
  }

  /** The state was replaced, so changes may have been missed. */
  onReplaced(queue: QueueCollection | undefined): void {
    for (const watched of this.#watched.values()) {
      const job = queue?.entries.get(watched.job.id);
      if (job?.isRunningAs(watched.token) === true) continue;
      watched.recorded ??=
        job?.attempt?.token === watched.token ? job : isSameJob(watched.record, job) ? "retried" : "unknown";
      this.#callIfDecided(watched);
    }
  }

  /**
   * The group will confirm nothing more. Failures are still reported, but a job whose result is not stored may run
   * again.
   */
  flush(): void {
    for (const { job, local } of this.#watched.values()) if (local?.type === "failed") this.#callHook(job, local);
    this.#watched.clear();
  }

  #callIfDecided({ job, token, local, recorded }: Watched): void {
    if (local === undefined || recorded === undefined) return;
    this.#watched.delete(nameOf(job.id, token));
    if (recorded === "unknown") return this.#callHook(job, local);
    if (recorded === "retried") {
      const error = local.type === "failed" ? local.error : jobFailed(this.#queue, job.id, WORKER_LOST);
      const isLastAttempt = local.type === "failed" && local.isLastAttempt;
      return this.#callHook(job, local.type === "no-verdict" ? local : { type: "failed", error, isLastAttempt });
    }
    const { state, failure, attempts, result } = recorded;
    // A `finish` may commit after its attempt was aborted.
    if (state === "done")
      return this.#callHook(job, local.type === "done" ? local : { type: "done", result: resultOf(result) });
    if (state === "cancelled") return;
    const isLastAttempt = state === "failed";
    if (local.type === "failed") return this.#callHook(job, { ...local, isLastAttempt });
    // The group has failed the attempt first, or had no room for its result.
    if (failure !== undefined && attempts === job.attempt)
      this.#callHook(job, { type: "failed", error: jobFailed(this.#queue, job.id, failure), isLastAttempt });
  }

  /** Hooks run the application's code, so they must not start while the member notifies its listeners. */
  #callHook(job: JobAttempt<unknown>, ending: LocalEnding): void {
    const { onCompleted, onFailed } = this.#settings;
    const call = async (): Promise<void> => {
      try {
        if (ending.type === "done") await onCompleted?.(job, ending.result);
        else if (ending.type === "failed") await onFailed?.(job, ending.error, { isLastAttempt: ending.isLastAttempt });
      } catch (cause) {
        const hook = ending.type === "done" ? "onCompleted" : "onFailed";
        this.#warnings.warn(
          { queue: this.#queue, id: job.id, cause },
          `\`${hook}\` has thrown, which does not affect the job`,
        );
      }
    };
    queueMicrotask(() => void this.#context.run(call));
  }
}

function isSameJob({ serial, dueAtMs }: JobRecord, other: JobRecord | undefined): boolean {
  return other?.serial === serial && other.dueAtMs === dueAtMs;
}

function nameOf(id: string, token: number): string {
  return `${token} ${id}`;
}
