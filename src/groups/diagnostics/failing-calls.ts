import type { ProblemCode } from "../../env/index.ts";
import type { FailureCode } from "../driver/call-outcomes.ts";
import type { HealthOptions } from "./health.ts";

/** A failover makes many calls fail together, so the problem needs failures at this many separate moments. */
const MOMENTS = { min: 6, apartMs: 5_000 } as const;
/** The problem ends, and the moments are counted from zero, after this long without a failure. */
const QUIET_MS = 60_000;
const SHARE_MIN = 0.001;
/** A new build's commands are unsupported until its deploy has finished and the group has switched versions. */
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

/** Reports `calls-failing` while this node's calls keep failing, unless a different problem explains the errors. */
export class FailingCalls {
  readonly #options: Options;
  readonly #isCatchingUp: () => boolean;
  readonly #startMs: number;
  /** The failures at the last check. */
  #seen: { readonly count: number; readonly byCode: ReadonlyMap<FailureCode, number> } | undefined;
  /** The unexplained failures since the last quiet minute. */
  #streak: { moments: number; momentMs: number; lastMs: number; readonly codes: Set<FailureCode> } | undefined;

  constructor(options: Options, isCatchingUp: () => boolean) {
    this.#options = options;
    this.#isCatchingUp = isCatchingUp;
    this.#startMs = options.env.clock.monotonicMs();
  }

  check(): void {
    const { env, stats, problems } = this.#options;
    if (stats.outcomes.failedCount !== (this.#seen?.count ?? 0)) this.#extendStreak();
    if (this.#streak === undefined) return;
    if (env.clock.monotonicMs() - this.#streak.lastMs >= QUIET_MS) this.#streak = undefined;
    const code = this.#codeToReport();
    if (code === undefined) problems.end("calls-failing", "");
    else problems.begin("calls-failing", "", this.#messageFor(code));
  }

  #extendStreak(): void {
    const { failures, failedCount } = this.#options.stats.outcomes;
    const codes = [...failures]
      .filter(([code, count]) => count > (this.#seen?.byCode.get(code) ?? 0) && !this.#isExplained(code))
      .map(([code]) => code);
    this.#seen = { count: failedCount, byCode: new Map(failures) };
    if (codes.length === 0) return;
    const nowMs = this.#options.env.clock.monotonicMs();
    this.#streak ??= { moments: 1, momentMs: nowMs, lastMs: nowMs, codes: new Set() };
    const streak = this.#streak;
    streak.lastMs = nowMs;
    for (const code of codes) streak.codes.add(code);
    if (nowMs - streak.momentMs < MOMENTS.apartMs) return;
    streak.moments++;
    streak.momentMs = nowMs;
  }

  #isExplained(code: FailureCode): boolean {
    const { env, problems, connections, member } = this.#options;
    const isOpen = (codes: readonly ProblemCode[]): boolean => problems.all.some((one) => codes.includes(one.code));
    switch (code) {
      case "command-failed":
      case "query-failed":
        return false;
      case "command-unsupported":
        return env.clock.monotonicMs() - this.#startMs < DEPLOY_MS;
      case "group-full":
        return isOpen(LIMITS_REACHED);
      default: {
        // A member whose disk is full reports that itself. A leader also sets the flag if it is only overloaded.
        const isFullElsewhere = connections.all.some(({ status }) => status.isFull && !status.isServing);
        if (code === "storage-full" && isFullElsewhere) return true;
        // `waiting` explains these two. It is also open during each election, which explains nothing.
        return member.state === "joining" || this.#isCatchingUp() || isOpen(OUTAGES);
      }
    }
  }

  /** The streak's most frequent code, if the problem is due. */
  #codeToReport(): FailureCode | undefined {
    const streak = this.#streak;
    if (streak === undefined || streak.moments < MOMENTS.min) return undefined;
    const { count, failures } = this.#options.stats.outcomes.recent;
    const unexplained = [...failures].filter(([code]) => streak.codes.has(code)).sort((a, b) => b[1] - a[1]);
    const failedCount = unexplained.reduce((sum, [, failed]) => sum + failed, 0);
    return failedCount >= count * SHARE_MIN ? unexplained[0]?.[0] : undefined;
  }

  /** Has no counts, so that the status merges the reports of all nodes. */
  #messageFor(code: FailureCode): string {
    const advice = ADVICE[code] ?? "the errors that the callers get have the details";
    return `calls to group \`${this.#options.group}\` keep failing with \`${code}\`: ${advice}`;
  }
}
