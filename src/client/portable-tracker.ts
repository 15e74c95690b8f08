import { TRACKED_READS } from "../collections/index.ts";
import { deferred, wrongCall } from "../env/index.ts";
import { encode } from "./protocol.ts";
import { type CallbackRun, callThen, type ReadCheck, type ReadTracker, readWithCheck } from "./tracker.ts";
import { ignore, nowMs, within } from "./waits.ts";
import { overlapsFor } from "./written-keys.ts";

/** With more possible reads, a run is repeated with a hold, because its commit might not have room for them. */
const GUESSES_MAX = 1_000;
/** After this many stale runs in a row, two of them with a hold, the stale read is the callback's own. */
const STALE_RUNS_MAX = 4;

interface Running extends CallbackRun {
  readonly ended: Promise<unknown>;
  /** Until then, the results of possible reads wait for the end of this run. */
  readonly holdEndMs: number;
  /** The reads of the previous run. A callback repeats its own, so these are not held. */
  readonly earlier: Running["reads"] | undefined;
  /** By their JSON, so that a repeated read counts once. */
  readonly reads: Map<string, ReadCheck>;
  guesses: number;
  /** A possible read of a key that the run had written before, so its result lacks that write. */
  stale?: ReadCheck;
}

/**
 * Tracks plain reads without async contexts. A read is certainly a callback's own while that has awaited nothing but
 * such reads. Any other one may come from any caller of this client, so it counts for every callback that runs from its
 * call to its result.
 *
 * The reads of other callers could then make a transaction conflict forever. So every other run holds back the results
 * that are new or stale, for twice as long as the previous run took. A callback that ends without them has not used
 * them.
 */
export class PortableReadTracker implements ReadTracker {
  readonly #running = new Set<Running>();
  /** By transaction, what its latest run leaves to the next one. */
  readonly #previous = new WeakMap<
    object,
    Readonly<{ holdMs: number; staleRuns: number; earlier?: Running["reads"] }>
  >();
  /** The run whose callback is on the stack. */
  #caller: Running | undefined;

  run(given: CallbackRun): unknown {
    const { connection, checks, transaction } = given;
    const { holdMs, staleRuns, earlier } = this.#previous.get(transaction) ?? { holdMs: 0, staleRuns: 0 };
    const startMs = nowMs(connection.env);
    const { promise: ended, resolve } = deferred();
    const run: Running = { ...given, ended, holdEndMs: startMs + holdMs, earlier, reads: new Map(), guesses: 0 };
    const end = (): void => {
      this.#running.delete(run);
      resolve();
      this.#previous.set(transaction, {
        holdMs: holdMs || !run.guesses ? 0 : 2 * (nowMs(connection.env) - startMs) + 10,
        staleRuns: run.stale ? staleRuns + 1 : 0,
        earlier: run.reads,
      });
      if (run.stale && staleRuns >= STALE_RUNS_MAX)
        throw wrongCall("get", "outside Node.js, a transaction cannot read a key that it has written: read it first");
      const reads = [...run.reads.values()];
      const doubt = run.stale ?? (!holdMs && run.guesses > GUESSES_MAX ? reads[0] : undefined);
      // No key has this position, so the callback runs again.
      for (const check of doubt ? [[doubt[0], doubt[1], Number.MAX_SAFE_INTEGER]] : reads) checks.push(check);
    };
    this.#running.add(run);
    return callThen(() => this.#call(run), end);
  }

  read(name: string, method: string, input: readonly unknown[]): Promise<unknown> | undefined {
    const caller = this.#caller;
    if (!caller && (this.#running.size === 0 || !TRACKED_READS.includes(method))) return undefined;
    const read = this.#read(caller ? [caller] : [...this.#running], [name, method, ...input], caller);
    return caller ? this.#resumingAs(caller, read) : read;
  }

  /**
   * Microtasks run in order, so only the code that awaits the read runs between these two changes of the caller. Each
   * takes two, because `publicMethod` passes the result on in one of its own.
   */
  #resumingAs(run: Running, read: Promise<unknown>): Promise<unknown> {
    const switchTo = (caller: Running | undefined): void =>
      void Promise.resolve()
        .then(ignore)
        .then(() => {
          this.#caller = this.#running.has(run) ? caller : undefined;
        });
    return new Promise((resolve, reject) => {
      read.then((value) => {
        switchTo(run);
        resolve(value);
        switchTo(undefined);
      }, reject);
    });
  }

  #call(run: Running): unknown {
    const outer = this.#caller;
    this.#caller = run;
    try {
      return run.callback(run.draft.on);
    } finally {
      this.#caller = outer;
    }
  }

  async #read(runs: Running[], call: Parameters<typeof readWithCheck>[1], caller?: Running): Promise<unknown> {
    const [name, method, key] = call;
    const { connection } = runs[0] as Running;
    const writers = caller ? [] : runs.filter(({ draft }) => draft.writesTo(name, key, overlapsFor(method)).length);
    const { value, check } = await readWithCheck(connection, call, caller?.draft);
    if (!check) return value;
    const text = encode(...check);
    for (const run of caller ? [] : runs) {
      if (run.earlier?.has(text) && !writers.includes(run)) continue;
      const leftMs = run.holdEndMs - nowMs(connection.env);
      if (leftMs > 0 && this.#running.has(run)) await within(connection.env, leftMs, undefined, run.ended);
    }
    for (const run of runs) {
      run.reads.set(text, check);
      if (!caller) run.guesses++;
      if (writers.includes(run)) run.stale = check;
    }
    return value;
  }
}
