import { type CheckResult, checkLinearizability } from "../../sim/linearizability/checker.ts";
import type { Operation } from "../../sim/linearizability/history.ts";
import type { BankVerdict } from "./bank/checker.ts";
import type { DatabaseVerdict } from "./database/checker.ts";
import type { Crash } from "./node-process.ts";
import { isRemote } from "./protocol.ts";

/** Steps of the checker for each operation, on average, before it gives up. */
const STEPS_PER_OPERATION = 2_000;
const OK_PER_MINUTE_MIN = 2_000;
const REMOTE_OK_PER_MINUTE_MIN = 200;
const OPERATIONS_PER_KEY_MAX = 500;
const TIMES_IN_TEN_MINUTES_MIN = 5;

/** The observations of a run. */
export interface Findings {
  readonly minutes: number;
  readonly operations: readonly Operation[];
  readonly faults: Readonly<Record<string, number>>;
  readonly leftOut: readonly string[];
  /** True if all members have the same state. */
  readonly replicasEqual: boolean;
  /** The syncs of each member while `commits` commands ran one at a time. Undefined if they could not be counted. */
  readonly syncs: { readonly commits: number; readonly members: readonly number[] } | undefined;
  /** Undefined if the bank could not be judged. */
  readonly bank: BankVerdict | undefined;
  readonly database?: DatabaseVerdict | undefined;
  /** Unexpected ends of members. */
  readonly crashes: readonly Crash[];
  /** Waits that timed out though the faults had ended. */
  readonly stalls: readonly string[];
}

/** The last line of a run. Other programs rely on its fields. */
export interface Summary {
  readonly type: "summary";
  readonly operations: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  readonly leftOut: readonly string[];
  readonly replicasEqual: boolean;
  readonly checker: CheckResult["verdict"];
  readonly fsyncs: number | null;
}

export interface Verdict {
  readonly summary: Summary;
  /** Says what is wrong, for people. */
  readonly problems: readonly string[];
  /** 0: all is well. 1: the product is wrong. 3: the run shows too little. */
  readonly exitCode: 0 | 1 | 3;
}

export function evaluate(findings: Findings): Verdict {
  const { operations, faults, leftOut, replicasEqual, syncs } = findings;
  const check = checkLinearizability(operations, { stepsMax: 1_000_000 + operations.length * STEPS_PER_OPERATION });
  const wrong = [...wrongOf(check), ...wrongsOf(findings)];
  const thin = thinOf(findings);
  return {
    summary: {
      type: "summary",
      operations: countsOf(operations),
      faults,
      leftOut,
      replicasEqual,
      checker: check.verdict,
      fsyncs: syncs === undefined ? null : syncs.members.reduce((sum, count) => sum + count, 0),
    },
    problems: [...wrong, ...thin],
    exitCode: wrong.length > 0 ? 1 : thin.length > 0 ? 3 : 0,
  };
}

function wrongOf(check: CheckResult): readonly string[] {
  if (check.verdict === "violation") return [`not linearizable at ${check.key}: ${check.reason}`];
  return check.verdict === "undecided" ? [`undecided whether ${check.key} is linearizable`] : [];
}

function wrongsOf({ replicasEqual, syncs, crashes, stalls, bank, database }: Findings): readonly string[] {
  const wrong = [...stalls, ...crashes.map(({ member, status }) => `member ${member} failed: ${status}`)];
  wrong.push(...(bank?.wrong ?? []), ...(database?.wrong ?? []));
  if (!replicasEqual) wrong.push("the members do not hold the same");
  if (syncs !== undefined) {
    const { commits, members } = syncs;
    // Each commit needs the syncs of a majority, which may be another one each time.
    const sum = members.reduce((total, count) => total + count, 0);
    const majority = (members.length >> 1) + 1;
    if (sum < majority * commits) wrong.push(`${commits} commits on ${sum} syncs: ${members.join(", ")}`);
  }
  return wrong;
}

/** The least that a run must have to prove anything. */
function thinOf({ minutes, operations, faults, leftOut, bank, database }: Findings): readonly string[] {
  const thin = [...(bank?.thin ?? []), ...(database?.thin ?? [])];
  const { ok = 0 } = countsOf(operations);
  // A run of less than a minute only shows that the harness works.
  if (minutes >= 1 && ok < OK_PER_MINUTE_MIN * minutes) thin.push(`${ok} operations in ${minutes} min ended ok`);
  const remote = operations.filter(({ key }) => isRemote(key));
  const { ok: remoteOk = 0 } = countsOf(remote);
  if (minutes >= 1 && remote.length > 0 && remoteOk < REMOTE_OK_PER_MINUTE_MIN * minutes)
    thin.push(`${remoteOk} remote operations in ${minutes} min ended ok`);
  const perKey = new Map<string, number>();
  for (const { key } of operations) perKey.set(key, (perKey.get(key) ?? 0) + 1);
  const most = Math.max(0, ...perKey.values());
  if (most > OPERATIONS_PER_KEY_MAX) thin.push(`${most} operations on one key`);
  const timesMin = Math.floor((TIMES_IN_TEN_MINUTES_MIN * minutes) / 10);
  for (const [fault, times] of Object.entries(faults)) {
    if (times < timesMin && !leftOut.some((text) => text.startsWith(fault))) thin.push(`${fault} ${times} times`);
  }
  return thin;
}

export function countsOf(operations: readonly Operation[]): Readonly<Record<string, number>> {
  const counts: Record<string, number> = { ok: 0, fail: 0, unknown: 0 };
  for (const { outcome } of operations) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}
