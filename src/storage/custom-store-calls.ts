import { type Env, isError, MosaikError, mosaikError, type Timer } from "../env/index.ts";
import type { UniqueId } from "../identity/index.ts";
import { isNoRoom } from "./file/index.ts";
import type { StorageFactory } from "./types.ts";

/** Maximum time that a stopping member waits for its store to respond. */
const END_WAIT_MS = 5_000;
/** A call that is pending for this long is reported as a problem. */
const SILENT_MS = 5_000;

interface Call {
  readonly name: string;
  readonly sinceUs: number;
  readonly giveUp: () => void;
}

/**
 * Runs one member's calls to its custom store. A store that hangs is reported, and cannot prevent the member from
 * stopping.
 */
export class CustomStoreCalls {
  readonly #env: Env;
  /** The group's name, for messages. */
  readonly #name: string;
  readonly #calls = new Set<Call>();
  #isEnding = false;
  /** True if the store did not respond while the member was stopping, so no further call waits for it. */
  #isGivenUp = false;

  /** Rejects the calls that were pending when the member stopped. */
  #lastWait: Timer | undefined;
  readonly #onFailure: (cause: MosaikError) => void;

  /**
   * @param end - aborts when the member stops
   * @param onFailure - receives store failures that are detected outside a call
   */
  constructor(env: Env, name: string, end: AbortSignal, onFailure: (cause: MosaikError) => void) {
    this.#env = env;
    this.#name = name;
    this.#onFailure = onFailure;
    end.addEventListener("abort", () => this.#startShutdownTimeout(), { once: true });
  }

  /** The method that has been pending longest, if that is long enough to report. */
  get unanswered(): string | undefined {
    const [oldest] = this.#calls;
    if (oldest === undefined) return undefined;
    return this.#env.clock.monotonicUs() - oldest.sinceUs < SILENT_MS * 1_000 ? undefined : oldest.name;
  }

  /**
   * Calls the store synchronously, and handles any outcome.
   *
   * @param check - describes what is wrong with the result, if anything
   * @throws `storage-full`, `storage-failed`; `closed` if the member stopped before the store responded
   */
  run<T>(name: string, work: () => T | Promise<T>, check?: (answer: T) => string | undefined): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const giveUp = (): void => {
        this.#isGivenUp = true;
        this.#calls.delete(call);
        reject(mosaikError("closed", `the store of group \`${this.#name}\` did not complete \`${name}\``));
      };
      const call: Call = { name, sinceUs: this.#env.clock.monotonicUs(), giveUp };
      this.#calls.add(call);
      const timer = this.#isEnding ? this.#env.after(this.#isGivenUp ? 0 : END_WAIT_MS, giveUp) : undefined;
      const end = (): void => {
        timer?.cancel();
        this.#calls.delete(call);
        // The timer would keep the process alive.
        if (this.#calls.size === 0) this.#lastWait?.cancel();
      };
      answerOf(work).then(
        (answer) => {
          end();
          const wrong = wrongWith(answer, check);
          if (wrong === undefined) resolve(answer);
          else reject(this.failure(`\`${name}\` ${wrong}`));
        },
        (cause: unknown) => {
          end();
          reject(this.#errorOf(name, cause));
        },
      );
    });
  }

  /** Stops the member because its store violated the `Storage` contract. */
  fail(problem: string, cause?: unknown): void {
    this.#onFailure(this.failure(problem, cause));
  }

  failure(problem: string, cause?: unknown): MosaikError<"storage-failed"> {
    const message = `the store of group \`${this.#name}\` cannot be used: ${problem}`;
    return mosaikError("storage-failed", message, { details: { path: this.#name }, cause });
  }

  /** Only an error that guarantees that nothing was written is retryable. */
  #errorOf(name: string, cause: unknown): MosaikError {
    if (MosaikError.is(cause, "storage-full", "storage-failed", "data-dir-locked", "closed")) return cause;
    const message = isError(cause) ? cause.message : String(cause);
    if (codeOf(cause) !== "storage-full" && !isNoRoom(cause))
      return this.failure(`\`${name}\` failed: ${message}`, cause);
    const details = { path: this.#name };
    const text = `the store of group \`${this.#name}\` is out of space: ${message}`;
    return mosaikError("storage-full", text, { outcome: "not-applied", details, cause });
  }

  #startShutdownTimeout(): void {
    this.#isEnding = true;
    if (this.#calls.size === 0) return;
    const open = [...this.#calls];
    this.#lastWait = this.#env.after(END_WAIT_MS, () => {
      for (const call of open) if (this.#calls.has(call)) call.giveUp();
    });
  }
}

/** Describes what is wrong with a result, if anything. Its fields may be getters that throw. */
function wrongWith<T>(answer: T, check: ((answer: T) => string | undefined) | undefined): string | undefined {
  try {
    return check?.(answer);
  } catch (cause) {
    return `returned a value that cannot be read: ${isError(cause) ? cause.message : String(cause)}`;
  }
}

function codeOf(cause: unknown): unknown {
  return typeof cause === "object" && cause !== null ? Reflect.get(cause, "code") : undefined;
}

async function answerOf<T>(work: () => T | Promise<T>): Promise<T> {
  return work();
}

/** The open or closing stores of each factory. A store is not reopened until its previous user is done with it. */
const ends = new WeakMap<StorageFactory, Map<UniqueId, Promise<void>>>();

/** Resolves once this group's store is no longer open. */
export async function untilFree(factory: StorageFactory, group: UniqueId): Promise<void> {
  await ends.get(factory)?.get(group);
}

/** @param end - resolves when the store is no longer open */
export function recordEnd(factory: StorageFactory, group: UniqueId, end: Promise<unknown>): void {
  const groups = ends.get(factory) ?? new Map<UniqueId, Promise<void>>();
  ends.set(factory, groups);
  const done: Promise<void> = end.then(
    () => {},
    () => {},
  );
  groups.set(group, done);
  void done.then(() => {
    if (groups.get(group) === done) groups.delete(group);
  });
}
