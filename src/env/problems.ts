import type { Clock } from "./env.ts";
import type { EventLog } from "./event-log.ts";
import { LIMITS } from "./limits.ts";
import type { Logger } from "./logging/logger.ts";
import type { ProblemCode } from "./problem-kinds.ts";

/** A node's current problem. `message` describes what is wrong and how to fix it. */
export type Problem = {
  readonly code: ProblemCode;
  /** The affected group. Undefined if the problem affects the whole node. */
  readonly group?: string;
  readonly message: string;
  /** When the problem started, as a Unix timestamp in milliseconds. */
  readonly sinceMs: number;
};

/** A problem as it is sent to inspection clients. */
export type KeyedProblem = Problem & {
  /** Distinguishes problems with the same code, for example by peer id. */
  readonly key: string;
  /** The group has a separate secret, so only its members may see its name. */
  readonly isSecret: boolean;
};

/**
 * Lets the CLI recognize a problem without parsing its message, and give its own advice. Not part of the public
 * `Problem`, and never sent.
 */
export interface Diagnosis {
  readonly code: "not-admitted" | "no-node" | "different-network" | "different-secret";
  /** The message without the advice that applies only to applications. */
  readonly summary: string;
}

const diagnoses = new WeakMap<Problem, Diagnosis>();

/** @param problem - from `Problems.all` or `network.status()` */
export function diagnosisOf(problem: Problem): Diagnosis | undefined {
  return diagnoses.get(problem);
}

export interface ProblemOptions {
  readonly diagnosis?: Diagnosis | undefined;
  /** Extra log fields. Must not contain secrets or payloads. */
  readonly fields?: object;
  /** The problem is logged once it has lasted this long. Default: immediately. */
  readonly quietMs?: number;
  /** The problem ends if `begin` is not called again within this time. Default: only `end` ends it. */
  readonly lastsMs?: number;
  /** True if the caller logs the problem itself, in more detail. */
  readonly isLogged?: boolean;
  /** True if a changed message is not logged again, because it changes in normal use. */
  readonly isLoggedOnce?: boolean;
}

/** Collects problems from all parts of a node. */
export interface ProblemReporter {
  /**
   * Opens a problem, or confirms that it persists. Cheap enough to call on every check. Each message is logged once,
   * and a changed message is logged no sooner than a minute later.
   *
   * @param key - distinguishes problems with the same code, for example by peer id
   * @param message - one sentence: what is wrong, and what to do
   */
  begin(code: ProblemCode, key: string, message: string, options?: ProblemOptions): void;
  /** Resolves a problem. Does nothing if it is not open. */
  end(code: ProblemCode, key: string): void;
}

/** The problems of one group. */
export interface GroupProblems extends ProblemReporter {
  readonly all: readonly Problem[];
  /** Returns whether the node has this problem outside of any group. */
  hasNodeProblem(code: ProblemCode): boolean;
  /** Drops a problem without logging it as resolved, because a different problem now covers it. */
  withdraw(code: ProblemCode, key: string): void;
  /** Drops all of the group's problems without logging them as resolved. Called when the member is gone. */
  forget(): void;
}

/** A deploy replaces a node within this time, so a shorter absence that does no harm is not logged. */
export const DEPLOY_QUIET_MS = 60_000;

const FROZEN_US = 3_000_000;
const RECONNECT_US = 5_000_000;

interface OpenProblem {
  readonly code: ProblemCode;
  readonly key: string;
  readonly group: string | undefined;
  readonly isSecret: boolean;
  readonly sinceMs: number;
  readonly sinceUs: number;
  message: string;
  diagnosis: Diagnosis | undefined;
  fields: object | undefined;
  quietMs: number;
  endsUs: number;
  isLogged: boolean;
  /** The message that was logged last. */
  lastLogged: string | undefined;
}

/** A flapping problem is logged at most once per this interval. */
const REPORTED_EVERY_US = 60_000_000;

/** Tracks a node's open problems. Each is logged as a warning when it starts, and at `info` when it is resolved. */
export class Problems implements ProblemReporter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #events: EventLog | undefined;
  readonly #open = new Map<string, OpenProblem>();
  /** When each problem was last logged, oldest first. */
  readonly #reportedUs = new Map<string, number>();
  #tickedUs = Number.POSITIVE_INFINITY;
  #resumedUs = Number.NEGATIVE_INFINITY;

  /** @param events - records when problems start and end. Without it, they are only logged */
  constructor(clock: Clock, logger: Logger, events?: EventLog) {
    this.#clock = clock;
    this.#logger = logger;
    this.#events = events;
  }

  /** All open problems, the oldest first. */
  get all(): readonly Problem[] {
    return this.keyed.map(({ key, isSecret: _isSecret, ...problem }) => {
      const diagnosis = this.#open.get(idOf(problem.group, problem.code, key))?.diagnosis;
      if (diagnosis !== undefined) diagnoses.set(problem, diagnosis);
      return problem;
    });
  }

  /** Like `all`, for inspection clients. */
  get keyed(): readonly KeyedProblem[] {
    this.sweep();
    return [...this.#open.values()].map(({ code, key, group, isSecret, message, sinceMs }) =>
      group === undefined
        ? { code, message, sinceMs, key, isSecret }
        : { code, group, message, sinceMs, key, isSecret },
    );
  }

  begin(code: ProblemCode, key: string, message: string, options?: ProblemOptions): void {
    this.#openProblem({ code, key, group: undefined, isSecret: false }, message, options);
  }

  end(code: ProblemCode, key: string): void {
    this.#closeProblem(idOf(undefined, code, key));
  }

  /** @param isSecret - the group has a separate secret */
  ofGroup(group: string, isSecret = false): GroupProblems {
    const problems = this;
    return {
      get all() {
        return problems.all.filter((problem) => problem.group === group);
      },
      hasNodeProblem: (code) => this.all.some((problem) => problem.code === code && problem.group === undefined),
      begin: (code, key, message, options) => this.#openProblem({ code, key, group, isSecret }, message, options),
      end: (code, key) => this.#closeProblem(idOf(group, code, key)),
      withdraw: (code, key) => void this.#open.delete(idOf(group, code, key)),
      forget: () => {
        for (const [id, problem] of [...this.#open]) if (problem.group === group) this.#open.delete(id);
      },
    };
  }

  /** Called once per second, so a longer gap means that the process was frozen. */
  tick(): void {
    const nowUs = this.#clock.monotonicUs();
    if (nowUs - this.#tickedUs > FROZEN_US) this.#resumedUs = nowUs;
    this.#tickedUs = nowUs;
    this.sweep();
  }

  /** Expires problems after `lastsMs`, and logs them after `quietMs`. */
  sweep(): void {
    const nowUs = this.#clock.monotonicUs();
    for (const [id, problem] of [...this.#open]) {
      if (nowUs >= problem.endsUs) this.#closeProblem(id);
      else this.#logProblemIfDue(id, problem, nowUs);
    }
  }

  #openProblem(
    head: Pick<OpenProblem, "code" | "key" | "group" | "isSecret">,
    message: string,
    options: ProblemOptions = {},
  ): void {
    const { diagnosis, fields, quietMs = 0, lastsMs = Number.POSITIVE_INFINITY } = options;
    const id = idOf(head.group, head.code, head.key);
    const nowUs = this.#clock.monotonicUs();
    const endsUs = nowUs + lastsMs * 1_000;
    const known = this.#open.get(id);
    if (known === undefined && this.#open.size >= LIMITS.problemsMax) return;
    if (known === undefined) this.#recordEvent("began", head);
    const since = known ?? { sinceMs: this.#clock.wallMs(), sinceUs: nowUs, lastLogged: undefined };
    const isLogged = options.isLogged === true || (options.isLoggedOnce === true && since.lastLogged !== undefined);
    const now = { ...head, message, diagnosis, fields, quietMs, endsUs, isLogged };
    const problem: OpenProblem = Object.assign(since, now);
    this.#open.set(id, problem);
    this.#logProblemIfDue(id, problem, nowUs);
  }

  #logProblemIfDue(id: string, problem: OpenProblem, nowUs: number): void {
    if (problem.isLogged || problem.lastLogged === problem.message) return;
    const lastUs = this.#reportedUs.get(id) ?? Number.NEGATIVE_INFINITY;
    if (nowUs - problem.sinceUs < problem.quietMs * 1_000 || nowUs - lastUs < REPORTED_EVERY_US) return;
    if (this.#isReconnecting(problem, nowUs)) return;
    problem.lastLogged = problem.message;
    this.#reportedUs.delete(id);
    this.#reportedUs.set(id, nowUs);
    if (this.#reportedUs.size > LIMITS.problemsMax)
      this.#reportedUs.delete(this.#reportedUs.keys().next().value as string);
    this.#logger.warn({ ...headOf(problem), ...problem.fields }, problem.message);
  }

  /**
   * Peers drop their connections to a frozen process. When it resumes, it must not blame them before it could
   * reconnect.
   */
  #isReconnecting({ code, sinceUs }: OpenProblem, nowUs: number): boolean {
    if ((code !== "no-quorum" && code !== "voter-lost") || nowUs - sinceUs >= RECONNECT_US) return false;
    return nowUs - this.#tickedUs > FROZEN_US || sinceUs - this.#resumedUs < RECONNECT_US;
  }

  #recordEvent(type: "began" | "over", { code, key, group }: Pick<OpenProblem, "code" | "key" | "group">): void {
    // Every start and election causes `waiting`, and unauthenticated peers can cause `refused` at will. Both would
    // evict other events.
    if (code !== "waiting" && code !== "refused") this.#events?.add({ type, code, key, group });
  }

  #closeProblem(id: string): void {
    const problem = this.#open.get(id);
    if (problem === undefined) return;
    this.#open.delete(id);
    this.#recordEvent("over", problem);
    if (problem.lastLogged !== undefined) this.#logger.info(headOf(problem), `resolved: ${problem.message}`);
  }
}

function headOf({ code, group }: OpenProblem): object {
  return group === undefined ? { problem: code } : { problem: code, group };
}

function idOf(group: string | undefined, code: ProblemCode, key: string): string {
  return JSON.stringify([group, code, key]);
}
