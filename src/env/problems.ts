import type { Clock } from "./env.ts";
import type { EventLog } from "./event-log.ts";
import { LIMITS } from "./limits.ts";
import type { Logger } from "./logging/logger.ts";

/** Everything that can be wrong with a node, or that it waits for. `docs/operating/problems.md` says what to do about each. */
export type ProblemCode =
  | "waiting"
  | "voter-lost"
  | "no-quorum"
  | "no-candidate"
  | "unfit-voter"
  | "not-enforced"
  | "rival"
  | "replicas-differ"
  | "command-in-doubt"
  | "storage-full"
  | "group-full"
  | "restore-failed"
  | "ended"
  | "refused"
  | "ticket"
  | "unreachable"
  | "no-bootstrap"
  | "clock"
  | "duplicate-identity";

/** An open problem of a node. `message` says in one sentence what is wrong, and what to do. */
export type Problem = Readonly<{
  code: ProblemCode;
  /** The group concerned. Undefined if the problem concerns the whole node. */
  group?: string;
  message: string;
  /** By the wall clock, in ms since 1970. */
  sinceMs: number;
}>;

/** A problem as visitors learn of it. */
export type KeyedProblem = Problem & {
  /** Tells it from other problems of the same code, such as the id of a peer. */
  readonly key: string;
  /** The group has a secret of its own, so only its members may see the group's name. */
  readonly isSecret: boolean;
};

/** Lets the CLI recognize a problem without parsing its message, and give its own advice. Not part of the public `Problem`, and never sent. */
export interface Diagnosis {
  readonly code: "not-admitted";
  /** What is wrong, without the advice. */
  readonly summary: string;
}

const diagnoses = new WeakMap<Problem, Diagnosis>();

/** @param problem - from `Problems.all` or `network.status()` */
export function diagnosisOf(problem: Problem): Diagnosis | undefined {
  return diagnoses.get(problem);
}

export interface ProblemOptions {
  readonly diagnosis?: Diagnosis | undefined;
  /** Further fields for the log, without secrets and payloads. */
  readonly fields?: object;
  /** The problem is logged once it has lasted this long. Default: at once. */
  readonly quietMs?: number;
  /** The problem ends if `begin` is not called again within this time. Default: only `end` ends it. */
  readonly lastsMs?: number;
  /** True if the caller logs the problem itself, in more detail. */
  readonly isLogged?: boolean;
}

/** Takes problems from all parts of a node. */
export interface ProblemReporter {
  /**
   * Begins a problem, or confirms that it persists. Cheap enough to be called at each check. Each message is logged
   * once; if the message changes, the new one is logged a minute later at the earliest.
   *
   * @param key - tells several problems of one code apart, such as a peer's id
   * @param message - one sentence: what is wrong, and what to do
   */
  begin(code: ProblemCode, key: string, message: string, options?: ProblemOptions): void;
  /** Ends a problem. Without effect if there is none. */
  end(code: ProblemCode, key: string): void;
}

/** The problems of one group. */
export interface GroupProblems extends ProblemReporter {
  readonly all: readonly Problem[];
  /** Removes all problems of the group without logging their end, when its member is gone. */
  forget(): void;
}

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
  told: string | undefined;
}

/** A problem that comes and goes is logged at most once in this time. */
const TOLD_EVERY_US = 60_000_000;

/** The open problems of one node. Each is logged once: as a warning when it begins, as `info` when it ends. */
export class Problems implements ProblemReporter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #events: EventLog | undefined;
  readonly #open = new Map<string, OpenProblem>();
  /** When each problem was logged last, the latest last. */
  readonly #toldUs = new Map<string, number>();

  /** @param events - remembers when problems began and ended. Default: only the log tells it */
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

  /** As `all`, for visitors. */
  get keyed(): readonly KeyedProblem[] {
    this.sweep();
    return [...this.#open.values()].map(({ code, key, group, isSecret, message, sinceMs }) =>
      group === undefined
        ? { code, message, sinceMs, key, isSecret }
        : { code, group, message, sinceMs, key, isSecret },
    );
  }

  begin(code: ProblemCode, key: string, message: string, options?: ProblemOptions): void {
    this.#begin({ code, key, group: undefined, isSecret: false }, message, options);
  }

  end(code: ProblemCode, key: string): void {
    this.#end(idOf(undefined, code, key));
  }

  /** @param isSecret - the group has a secret of its own */
  ofGroup(group: string, isSecret = false): GroupProblems {
    const problems = this;
    return {
      get all() {
        return problems.all.filter((problem) => problem.group === group);
      },
      begin: (code, key, message, options) => this.#begin({ code, key, group, isSecret }, message, options),
      end: (code, key) => this.#end(idOf(group, code, key)),
      forget: () => {
        for (const [id, problem] of [...this.#open]) if (problem.group === group) this.#open.delete(id);
      },
    };
  }

  /** Called about once a second. Ends problems whose `lastsMs` is over, and logs those whose `quietMs` is over. */
  sweep(): void {
    const nowUs = this.#clock.monotonicUs();
    for (const [id, problem] of [...this.#open]) {
      if (nowUs >= problem.endsUs) this.#end(id);
      else this.#tell(id, problem, nowUs);
    }
  }

  #begin(
    head: Pick<OpenProblem, "code" | "key" | "group" | "isSecret">,
    message: string,
    { diagnosis, fields, quietMs = 0, lastsMs = Number.POSITIVE_INFINITY, isLogged = false }: ProblemOptions = {},
  ): void {
    const id = idOf(head.group, head.code, head.key);
    const nowUs = this.#clock.monotonicUs();
    const endsUs = nowUs + lastsMs * 1_000;
    const known = this.#open.get(id);
    if (known === undefined && this.#open.size >= LIMITS.problemsMax) return;
    if (known === undefined) this.#remember("began", head);
    const since = known ?? { sinceMs: this.#clock.wallMs(), sinceUs: nowUs, told: undefined };
    const now = { ...head, message, diagnosis, fields, quietMs, endsUs, isLogged };
    const problem: OpenProblem = Object.assign(since, now);
    this.#open.set(id, problem);
    this.#tell(id, problem, nowUs);
  }

  #tell(id: string, problem: OpenProblem, nowUs: number): void {
    if (problem.isLogged || problem.told === problem.message) return;
    const lastUs = this.#toldUs.get(id) ?? Number.NEGATIVE_INFINITY;
    if (nowUs - problem.sinceUs < problem.quietMs * 1_000 || nowUs - lastUs < TOLD_EVERY_US) return;
    problem.told = problem.message;
    this.#toldUs.delete(id);
    this.#toldUs.set(id, nowUs);
    if (this.#toldUs.size > LIMITS.problemsMax) this.#toldUs.delete(this.#toldUs.keys().next().value as string);
    this.#logger.warn({ ...headOf(problem), ...problem.fields }, problem.message);
  }

  #remember(type: "began" | "over", { code, key, group }: Pick<OpenProblem, "code" | "key" | "group">): void {
    // Each start and each election is a wait, and strangers decide how often they are refused. Both would push out other events.
    if (code !== "waiting" && code !== "refused") this.#events?.add({ type, code, key, group });
  }

  #end(id: string): void {
    const problem = this.#open.get(id);
    if (problem === undefined) return;
    this.#open.delete(id);
    this.#remember("over", problem);
    if (problem.told !== undefined) this.#logger.info(headOf(problem), `over: ${problem.message}`);
  }
}

function headOf({ code, group }: OpenProblem): object {
  return group === undefined ? { problem: code } : { problem: code, group };
}

function idOf(group: string | undefined, code: ProblemCode, key: string): string {
  return JSON.stringify([group, code, key]);
}
