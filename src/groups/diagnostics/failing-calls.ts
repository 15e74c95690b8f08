import type { ProblemCode } from "../../env/index.ts";
import type { CallOutcomes, FailureCode } from "../stats/call-outcomes.ts";
import type { HealthOptions } from "./health.ts";

/** A failover makes many calls fail together, so the problem needs failures at this many separate moments. */
const MOMENTS = { min: 6, apartMs: 5_000 } as const;
/** The problem ends, and the moments are counted from zero, after this long without a failure. */
const QUIET_MS = 60_000;
const SHARE_MIN = 0.001;
/**
 * For this long after a member has joined, it may still be catching up, and a new build's commands are unsupported until
 * the group has switched versions.
 */
const DEPLOY_MS = 30 * 60_000;

/** The problems that keep this member from serving any call. */
const OUTAGES: readonly ProblemCode[] = [
  "no-quorum",
  "no-candidate",
  "storage-full",
  "storage-stuck",
  "store-lost",
  "file-damaged",
  "database-behind",
  "restore-failed",
  "migration-failed",
  "observer-outdated",
  "ended",
];
/** The problems that explain `group-full`. */
const LIMITS_REACHED: readonly ProblemCode[] = [
  "group-full",
  "storage-low",
  "queue-full",
  "failed-jobs",
  "outbox-backlog",
  "keys-full",
];

const DELAYED =
  "`mosaik status` shows what may delay them, such as a held lock, failovers or a link that keeps dropping";
const ADVICE: Partial<Record<FailureCode, string>> = {
  "group-offline": DELAYED,
  "outcome-unknown": DELAYED,
  overloaded: "make fewer calls concurrently, and look for slow commands or disks",
  "command-failed": "a command throws, so fix it or roll back, and throw a `Rejection` for expected errors",
  "query-failed": "a query throws, so fix it or roll back, and throw a `Rejection` for expected errors",
  "command-unsupported": "finish or roll back the deploy that adds their command",
};

type Options = Pick<HealthOptions, "env" | "group" | "problems" | "stats" | "connections" | "member">;

/** The failures of some codes since the last quiet minute. */
class Streak {
  readonly #codes = new Set<FailureCode>();
  #moments = 0;
  #momentMs = Number.NEGATIVE_INFINITY;
  #lastMs = 0;

  /** @param codes - of the failures since the last update */
  update(codes: readonly FailureCode[], nowMs: number): void {
    if (codes.length > 0) this.#lastMs = nowMs;
    else if (nowMs - this.#lastMs >= QUIET_MS) this.#moments = 0;
    if (this.#moments === 0) this.#codes.clear();
    for (const code of codes) this.#codes.add(code);
    if (codes.length === 0 || nowMs - this.#momentMs < MOMENTS.apartMs) return;
    this.#moments++;
    this.#momentMs = nowMs;
  }

  /** The most frequent code, if the calls keep failing. */
  codeIn(outcomes: CallOutcomes): FailureCode | undefined {
    if (this.#moments < MOMENTS.min) return undefined;
    const { count, failures } = outcomes.recent;
    const own = [...failures].filter(([code]) => this.#codes.has(code)).sort((a, b) => b[1] - a[1]);
    const failedCount = own.reduce((sum, [, failed]) => sum + failed, 0);
    return failedCount >= count * SHARE_MIN ? own[0]?.[0] : undefined;
  }
}

/**
 * Watches whether this node's calls keep failing. The status shows each cause once, so `calls-failing` leaves out the
 * errors that a different problem explains. `isOutage` includes them, so that no problem can silence the critical alert.
 */
export class FailingCalls {
  readonly #options: Options;
  readonly #isCatchingUp: () => boolean;
  readonly #startMs: number;
  /** The failures at the last check. */
  #seen: { readonly count: number; readonly byCode: ReadonlyMap<FailureCode, number> } | undefined;
  readonly #unexplained = new Streak();
  readonly #ofGroup = new Streak();
  #isReported = false;
  /** The last failure that `calls-failing` left out. */
  #leftOutMs = Number.NEGATIVE_INFINITY;

  constructor(options: Options, isCatchingUp: () => boolean) {
    this.#options = options;
    this.#isCatchingUp = isCatchingUp;
    this.#startMs = options.env.clock.monotonicMs();
  }

  /** Calls keep failing, and not just because the state machine throws, which bad input can cause. */
  get isOutage(): boolean {
    return this.#ofGroup.codeIn(this.#options.stats.outcomes) !== undefined;
  }

  check(): void {
    const { env, stats, problems } = this.#options;
    const nowMs = env.clock.monotonicMs();
    const all = this.#takeNewCodes();
    const codes = all.filter((code) => !this.#isPartOfDeploy(code, nowMs));
    const [unexplained, ofGroup] = [codes.filter((code) => !this.#isExplained(code)), codes.filter(isGroupFault)];
    if (unexplained.length < all.length) this.#leftOutMs = nowMs;
    this.#unexplained.update(unexplained, nowMs);
    this.#ofGroup.update(ofGroup, nowMs);
    const code = this.#unexplained.codeIn(stats.outcomes);
    if (code !== undefined) problems.begin("calls-failing", "", this.#messageFor(code));
    else if (this.#isReported) this.#stopReporting(nowMs);
    this.#isReported = code !== undefined;
  }

  /** The calls have not recovered if a different problem has only taken over. */
  #stopReporting(nowMs: number): void {
    const { problems } = this.#options;
    if (nowMs - this.#leftOutMs < QUIET_MS || this.#isAnyOpen(OUTAGES)) problems.withdraw("calls-failing", "");
    else problems.end("calls-failing", "");
  }

  #takeNewCodes(): readonly FailureCode[] {
    const { failures, failedCount } = this.#options.stats.outcomes;
    const seen = this.#seen;
    if (failedCount === (seen?.count ?? 0)) return [];
    this.#seen = { count: failedCount, byCode: new Map(failures) };
    return [...failures].filter(([code, count]) => count > (seen?.byCode.get(code) ?? 0)).map(([code]) => code);
  }

  #isPartOfDeploy(code: FailureCode, nowMs: number): boolean {
    if (nowMs - this.#startMs >= DEPLOY_MS || !isGroupFault(code)) return false;
    return code === "command-unsupported" || (this.#isWaiting && !this.#isAnyOpen(OUTAGES));
  }

  #isExplained(code: FailureCode): boolean {
    if (!isGroupFault(code) || code === "command-unsupported") return false;
    if (code === "group-full") return this.#isAnyOpen(LIMITS_REACHED);
    // A member whose disk is full reports that itself. A leader also sets the flag if it is only overloaded.
    const isFullElsewhere = this.#options.connections.all.some(({ status }) => status.isFull && !status.isServing);
    return (code === "storage-full" && isFullElsewhere) || this.#isWaiting || this.#isAnyOpen(OUTAGES);
  }

  /** `waiting` explains these two states. It is also open during each election, which explains nothing. */
  get #isWaiting(): boolean {
    return this.#options.member.state === "joining" || this.#isCatchingUp();
  }

  #isAnyOpen(codes: readonly ProblemCode[]): boolean {
    return this.#options.problems.all.some(({ code }) => codes.includes(code));
  }

  /** Has no counts, so that the status merges the reports of all nodes. */
  #messageFor(code: FailureCode): string {
    const advice = ADVICE[code] ?? "the errors that the callers get have the details";
    return `calls to group \`${this.#options.group}\` keep failing with \`${code}\`: ${advice}`;
  }
}

function isGroupFault(code: FailureCode): boolean {
  return code !== "command-failed" && code !== "query-failed";
}
