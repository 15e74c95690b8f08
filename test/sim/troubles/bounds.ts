// The quick part of the table: a few cases, each with the most that its trouble may cost.
import type { LaneName, LaneResult } from "./run/probe.ts";
import type { Run } from "./run/run.ts";

export interface Bounds {
  /** The longest wait of any work on the members that the trouble does not hit. */
  readonly waitMs: number;
  /** Lanes with a different bound. The work of a member that is hit is checked only if it is listed here. */
  readonly lanes?: Partial<Record<LaneName, number>>;
  /** No other checked lane may fail. */
  readonly mayFail?: readonly LaneName[];
}

/** The seed that draws the sizes of these cases. */
export const QUICK_SEED = 1;

/** After a change of leader, the outbox's delivery takes up to a second to resume. */
const UNHARMED: Bounds = { waitMs: 500, lanes: { timerJob: 1_000, outcome: 1_000 } };
/** A caller gives up on an unresponsive server after 8 s. */
const RPC_MS = 9_000;
/** A call's default timeout, whose timer is rounded up to a whole millisecond. */
const RPC_TIMEOUT_MS = 10_001;
const ELECTION: Bounds = {
  waitMs: 2_600,
  lanes: { whileLeader: 3_500, rpc: RPC_MS, "outcome@hit": 1_000 },
  mayFail: ["whileLeader"],
};
const TRANSFER: Bounds = { ...UNHARMED, mayFail: ["whileLeader"] };

/** Together they take less than a minute of CPU time. The operators' table in docs/operating/troubles.md states the same times. */
export const QUICK_CASES: Readonly<Record<string, Bounds>> = {
  "three/none#0": UNHARMED,
  "three/all.rollingRestart#0": { ...TRANSFER, mayFail: ["whileLeader", "topic"] },
  "three/leader.crash#0": { ...TRANSFER, lanes: { timerJob: 1_500, outcome: 1_500, whileLeader: 1_500 } },
  "three/follower.crashWithLock#0": UNHARMED,
  "three/leader.freeze#0": ELECTION,
  // The reluctant voter writes back to back, so a commit does not need the other follower.
  "reluctant/leader.freeze#2": ELECTION,
  "three/follower.freeze#0": { ...UNHARMED, lanes: { rpc: RPC_MS, "outcome@hit": 1_000 } },
  "three/leader.fullDisk#0": { ...TRANSFER, lanes: { ...UNHARMED.lanes, "command@hit": 500, "map@hit": 500 } },
  "three/leader.slowDisk#0": TRANSFER,
  "three/all.forgottenConnections#0": {
    waitMs: 5_000,
    lanes: { whileLeader: 6_000, rpc: RPC_TIMEOUT_MS },
    mayFail: ["whileLeader", "rpc", "topic", "lockHeld5s"],
  },
  "three/follower.forgottenConnections#0": {
    ...UNHARMED,
    lanes: { rpc: RPC_MS, "map@hit": 5_000, "lockHeld@hit": 0, "clientLock@hit": 0 },
  },
  "three/slowImport.map#0": {
    waitMs: 3_000,
    lanes: { "clientWrite@hit": 5_000, "lockHeld@hit": 0, "clientLock@hit": 0 },
  },
  // Writes to the overloaded group wait or fail, but locks with the default lease survive, and the other groups continue.
  "three/links.saturated#0": {
    waitMs: 20_000,
    lanes: { command: 3_000, timer: 3_000, sqlWrite: 3_000, rpc: 3_000, whileLeader: 500 },
    mayFail: ["backToBack", "map", "queueA", "queueB", "lockTake", "clientWrite", "lockHeld5s"],
  },
  "three/burst.timerJobs#0": UNHARMED,
  "three/throws.timers.slowRebuild#0": { waitMs: 1_000 },
  // These timers, and these commands, emit more than the outbox takes for their queue.
  "three/fullQueue.timers#0": UNHARMED,
  "three/fullQueue.commands#0": UNHARMED,
  "three/fullQueue.workerRestarts#0": { ...UNHARMED, lanes: { ...UNHARMED.lanes, trouble: 500 } },
  "three/fullQueue.slowWorker#0": UNHARMED,
  // No problem knows this cause, so the status must report the symptom.
  "three/throws.command/minutes#0": UNHARMED,
};

export function quickCells(): string[] {
  return [...new Set(Object.keys(QUICK_CASES).map((name) => name.replace(/#\d$/, "")))];
}

/** Returns a line for each lane that is out of bounds in the first run and in one of two repeats, because a split vote can double any failover. */
export async function findViolations(
  bounds: Bounds,
  first: Run,
  repeat: (number: number) => Promise<Run>,
): Promise<string[]> {
  const suspects = violationsOf(bounds, first);
  for (const number of suspects.size > 0 ? [1, 2] : []) {
    const again = violationsOf(bounds, await repeat(number));
    const confirmed = [...suspects].filter(([lane]) => again.has(lane));
    if (confirmed.length > 0) return confirmed.map(([lane, text]) => `${lane} ${text}`);
  }
  return [];
}

function violationsOf(bounds: Bounds, run: Run): Map<LaneName, string> {
  const violations = new Map<LaneName, string>();
  for (const [lane, { waitMs, failed, codes }] of Object.entries(run.lanes) as [LaneName, LaneResult][]) {
    const limitMs = bounds.lanes?.[lane] ?? (/@hit$|^trouble$/.test(lane) ? undefined : bounds.waitMs);
    if (limitMs === undefined) continue;
    if (waitMs > limitMs) violations.set(lane, `waited ${waitMs} ms, and its bound is ${limitMs} ms`);
    else if (failed > 0 && !bounds.mayFail?.includes(lane)) violations.set(lane, `failed ${failed} times (${codes})`);
  }
  return violations;
}
