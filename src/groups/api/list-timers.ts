import { type Env, mosaikError, tryWithin } from "../../env/index.ts";
import type { PendingTimer } from "../machine/timers.ts";
import type { GroupMember } from "../member/group-member.ts";
import { waitUntilCurrent } from "../member/wait-until-current.ts";
import type { Consistency, TimerList } from "./types.ts";

/** One event-loop tick scans this many timers. */
const SCANNED_AT_ONCE = 4_096;

export interface TimerQuery {
  readonly prefix: string;
  readonly limit: number;
  readonly consistency: Consistency;
  /** Limits the wait for a state to read, but not the scan. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

type Member = Pick<
  GroupMember,
  "conditions" | "failure" | "health" | "isClosed" | "raftNode" | "reads" | "sendSoon" | "state"
>;
type Timing = Pick<Env, "after" | "clock">;

interface Captured extends Pick<TimerList, "position" | "timeMs"> {
  /** In the order in which they were set. Undefined if the state machine has no `onTimer`. */
  readonly all: readonly PendingTimer[] | undefined;
}

/**
 * Lists the timers that were set at one position, soonest first. That includes those that the leader skips.
 *
 * @returns undefined if the state machine has no `onTimer`
 * @throws `group-offline`, `closed`, the failure of the member, or the reason of the signal
 */
export async function listTimers(member: Member, env: Timing, query: TimerQuery): Promise<TimerList | undefined> {
  const { all, position, timeMs } = await captureTimers(member, env, query);
  return all && { position, timeMs, ...(await selectSoonest(all, env, query)) };
}

/** Scans in slices, so that commands and heartbeats run in between. */
export async function selectSoonest(
  all: readonly PendingTimer[],
  env: Pick<Env, "after">,
  { prefix, limit, signal }: Pick<TimerQuery, "prefix" | "limit" | "signal">,
): Promise<Pick<TimerList, "count" | "timers">> {
  let soonest: PendingTimer[] = [];
  let count = 0;
  for (let at = 0; at < all.length; at += SCANNED_AT_ONCE) {
    if (at > 0) await new Promise<void>((resolve) => env.after(0, resolve));
    signal.throwIfAborted();
    const matching = all.slice(at, at + SCANNED_AT_ONCE).filter(({ id }) => id.startsWith(prefix));
    count += matching.length;
    const lastMs = soonest[limit - 1]?.atMs ?? Number.POSITIVE_INFINITY;
    // The sort is stable, so timers with the same time stay in the order in which they fire.
    const candidates = soonest.concat(matching.filter(({ atMs }) => atMs < lastMs));
    soonest = candidates.sort((a, b) => a.atMs - b.atMs).slice(0, limit);
  }
  return { count, timers: soonest.map(({ id, atMs }) => ({ id, atMs })) };
}

/** Waits as a query does, so the result has no effects of a command that may still be undone. */
async function captureTimers(member: Member, env: Timing, query: TimerQuery): Promise<Captured> {
  const { consistency, timeoutMs, signal } = query;
  const deadlineUs = env.clock.monotonicUs() + timeoutMs * 1_000;
  const until = async <T>(probe: () => T | undefined): Promise<T> => {
    const limit = { timeoutMs: Math.max(1, (deadlineUs - env.clock.monotonicUs()) / 1_000), signal };
    const found = await tryWithin(env, limit, (limited) => member.conditions.until(probe, limited));
    if (found === undefined) throw notRead(member);
    return found;
  };
  if (member.failure !== undefined || member.isClosed) throw notRead(member);
  if (consistency === "strong") {
    const confirmed = waitUntilCurrent(member.reads, deadlineUs, signal);
    member.sendSoon();
    const isCurrent = await confirmed;
    signal.throwIfAborted();
    if (!isCurrent) throw notRead(member);
  }
  const positionMin = typeof consistency === "object" ? consistency.atLeast : 0;
  for (;;) {
    const { raftNode, restoredIndex, captured } = await until(() => {
      const { raftNode } = member;
      if (raftNode?.isQueryable !== true || raftNode.replica.position < positionMin) return undefined;
      const { position, restoredIndex, machine } = raftNode.replica;
      const timers = machine.outbox?.timers;
      // The group's clock catches up with the wall clocks only when a command needs it.
      const timeMs = Math.max(raftNode.timeMs, raftNode.time.wallMs ?? 0);
      return { raftNode, restoredIndex, captured: { position, timeMs, all: timers && [...timers.values()] } };
    });
    const isSame = (): boolean => member.raftNode === raftNode && raftNode.replica.restoredIndex === restoredIndex;
    await until(() => !isSame() || raftNode.isFinal(captured.position, consistency === "weak") || undefined);
    if (isSame()) return captured;
  }
}

function notRead({ failure, isClosed, health, state }: Member): unknown {
  if (failure !== undefined) return failure;
  if (isClosed) return mosaikError("closed", "the group is closed", { outcome: "not-applied" });
  return (
    health.offlineError ??
    mosaikError("group-offline", "this member could not list the timers before the deadline", {
      details: { state },
      hidden: { rejected: [] },
    })
  );
}
