import type { Entry, Index, LogPosition, Raft } from "../../raft/index.ts";
import type { Storage } from "../../storage/index.ts";
import { loadSnapshot, loadStoreInUse, type StoreContent } from "../catch-up/load-store.ts";
import type { MemberContext } from "../context/member-context.ts";
import { type DigestRecord, lastDigestRecordIn } from "../log/digest-record.ts";
import { appliedIn, type CommandPlace, doubtsIn, failuresIn } from "../log/failure-records.ts";
import { whileCommandsRun } from "../machine/deterministic-globals.ts";
import type { MachineInstance } from "../machine/runtime.ts";
import { FailedCommands } from "../replica/failed-commands.ts";
import { changedFields, digestFields } from "../replica/field-digests.ts";
import { type AppliedBatch, type FailedCommand, machineFailed, Replica } from "../replica/replica.ts";
import { SnapshotDecoder } from "../replica/snapshot-format.ts";
import { stateViewOf } from "../replica/state-view.ts";
import { Pause } from "../replica/time-slicing.ts";
import {
  acceptanceNumber,
  describesState,
  differenceText,
  haltText,
  isAccepted,
  isBinding,
  isCertainChange,
} from "./changed-history.ts";

/** Maximum attempts to read a store that keeps changing during the read. */
const LOADS_MAX = 3;

type ReplayContext = Pick<MemberContext, "env" | "scope" | "runtime" | "groupId" | "networkId" | "compatibility">;

/** Creates a separate replica, leaving the one in use unchanged. */
export function emptyReplica(
  { runtime, groupId, networkId, compatibility }: ReplayContext,
  {
    onBatch,
    ...options
  }: { failures?: FailedCommands; former?: Replica; onBatch?: (batch: AppliedBatch) => void } = {},
): Replica {
  const ignore = (): void => {};
  const events = { onBatch: onBatch ?? ignore, onSession: ignore, onSessionEnd: ignore, onFailure: ignore };
  return new Replica({ runtime, groupId, networkId, events, format: compatibility.own.format, ...options });
}

/** The state produced by replaying a store. */
interface Replayed {
  readonly log: StoreContent;
  readonly replica: Replica;
  /** The position of the last applied entry. */
  readonly last: LogPosition;
  /** Commands that have no effect in this state, although another build may have applied and acknowledged them. */
  readonly inDoubt: readonly CommandPlace[];
}

/**
 * Builds the state from a store that may be written to concurrently. If the store deletes entries that are being read,
 * the replay restarts.
 *
 * @param range - entries after `upTo` are skipped; the result reaches at least `from`
 * @param known - commands that failed in this log
 * @returns undefined if the store changed during every attempt
 * @throws `machine-failed`, including when this build throws for a command that the log marks as applied, or gets a
 * different state than the group had
 */
export async function replayStore(
  context: MemberContext,
  storage: Storage,
  pause: Pause,
  { from = 0, upTo = Number.POSITIVE_INFINITY }: { from?: Index; upTo?: Index } = {},
  known: FailedCommands = new FailedCommands(),
): Promise<Replayed | undefined> {
  const failures = known.copy();
  for (let load = 0; load < LOADS_MAX; load++) {
    const log = await loadStoreInUse(storage, context);
    for (const place of recordedIn(log?.entries ?? [])) failures.add(place, "recorded");
    const unrecorded: FailedCommand[] = [];
    const onBatch = ({ failed }: AppliedBatch): void => {
      for (const command of failed ?? []) if (!failures.isRecorded(command)) unrecorded.push(command);
    };
    const replica = emptyReplica(context, { failures, onBatch });
    replica.checkStore(log?.snapshot?.state, log?.entries ?? []);
    if (replica.failure !== undefined) throw machineFailed(replica.failure, "not-applied");
    const record = lastDigestRecordIn(log?.entries ?? [], upTo);
    const check = record && {
      index: record.index,
      // `assertNoneLost` has the better error for a command that throws.
      run: async () => {
        if (unrecorded.length === 0) await haltIfChanged(context, storage, replica, record, pause);
      },
    };
    const last = log && (await replay(replica, log, pause, upTo, check));
    // A command damaged the state. It is now known to fail, so the next attempt gets further.
    if (replica.damage !== undefined) load = -1;
    else if (log !== undefined && last !== undefined && last.index >= from) {
      assertNoneLost(unrecorded[0], log);
      const doubtful = unrecorded.filter((command) => failures.of(command)?.certainty !== "certain");
      return { log, replica, last, inDoubt: [...log.entries.flatMap(doubtsIn), ...doubtful] };
    }
  }
  return undefined;
}

/** Halts a replica that is at the index of a binding record, and does not match it. */
async function haltIfChanged(
  context: MemberContext,
  { incarnation }: Storage,
  replica: Replica,
  record: DigestRecord,
  pause: Pause,
): Promise<void> {
  const number = acceptanceNumber(incarnation, replica.takeoverIndex);
  if (isAccepted(context, number) || replica.failure !== undefined) return;
  if (!isBinding(record) || !describesState(record, replica)) return;
  const steps = digestFields(stateViewOf(replica), record);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) if (pause.isDue) await pause.take();
  const changed = changedFields(record, step.value, replica.plainFields.current);
  if (changed !== undefined && isCertainChange(record, step.value, replica))
    replica.halt(undefined, "?", haltText(differenceText(record, changed), number));
}

/**
 * @param first - the first command that failed in a replay without a record in the log
 * @throws `machine-failed`
 */
function assertNoneLost(first: FailedCommand | undefined, { entries }: StoreContent): void {
  if (first === undefined || first.index > appliedIn(entries)) return;
  const { position, command, thrown } = first;
  const neededBuild = `command \`${command}\` at position ${position} succeeded in an earlier build, but throws in this build: roll back to the earlier build and try again`;
  throw machineFailed({ position, command, cause: thrown?.cause, neededBuild }, "not-applied");
}

/**
 * Rebuilds the state before the entry in which a command damaged it, from the last snapshot and the log in memory.
 *
 * @param parts.storedFrom - stored snapshots before this index hold a different state
 * @returns undefined if the store produces a different state, for example if a command that took effect in `damaged`
 * now throws
 * @throws `machine-failed`; any error of the store
 */
export async function rebuild(
  context: ReplayContext,
  { storage, raft, storedFrom }: { readonly storage: Storage; readonly raft: Raft; readonly storedFrom: Index },
  damaged: Replica,
  failures: FailedCommands,
): Promise<Replica | undefined> {
  const pause = new Pause(context.env, context.scope.signal);
  for (let load = 0; load < LOADS_MAX; load++) {
    const snapshot = await loadSnapshot(storage, context);
    const start = snapshot?.mark.index ?? 0;
    // A new snapshot was stored meanwhile, and the log starts after it.
    if (raft.base.index > start) continue;
    // The state was copied from another member because the local log produces a different one, and it is not stored
    // yet.
    if (start < storedFrom) return undefined;
    const entries = raft.entriesFrom(start + 1, damaged.index, Number.MAX_SAFE_INTEGER);
    const own = failures.copy();
    for (const place of recordedIn(entries)) own.add(place, "recorded");
    const known = own.size;
    const replica = emptyReplica(context, { failures: own, former: damaged });
    await replay(replica, { base: raft.base, entries, snapshot }, pause, damaged.index);
    const { damage } = replica;
    if (damage === undefined || own.size !== known || failures.isAppliedSeparately(damage))
      return own.size === known && replica.index === damaged.index ? replica : undefined;
    // `applyBatch` threw for a call that had succeeded in a shared batch. The next attempt applies its commands one by
    // one.
    failures.applySeparately(damage);
    load = -1;
  }
  return undefined;
}

/**
 * Copies a replica's state for a custom sync, and applies the rest of the local log to the copy. After a restart that
 * is everything since the last snapshot, because a member that is far behind never learns that it was committed. Some
 * of it may not be, which is harmless: the copy is only where the session starts.
 *
 * @param parts.hold - pauses applying, and returns a function that resumes it
 * @throws whatever `snapshot` throws; `machine-failed`; the signal's reason
 */
export async function copyState(
  context: ReplayContext,
  parts: { replica: Replica; failures: FailedCommands; raft: Raft; hold: () => () => void },
  signal: AbortSignal,
): Promise<MachineInstance> {
  const { replica, raft } = parts;
  const copy = emptyReplica(context, { failures: parts.failures.copy() });
  const pause = new Pause(context.env, signal);
  const pieces = replica.damage === undefined ? replica.encodeSnapshot()?.[Symbol.iterator]() : undefined;
  if (pieces !== undefined) {
    const place = { index: replica.index, term: replica.stamp.term, voters: replica.voters };
    const decoder = new SnapshotDecoder(context.runtime.intake());
    const resume = parts.hold();
    await pause
      .run(() => {
        if (decoder.decodeNext()) return false;
        const { done, value } = pieces.next();
        if (done !== true) decoder.feed(value);
        return done === true;
      })
      // Runs the `finally` blocks of a `snapshot` generator that was not read to its end.
      .finally(() => pieces.return?.())
      .finally(resume);
    copy.restore(place, decoder.end());
  }
  const hasRest = raft.base.index <= copy.index;
  const entries = hasRest ? raft.entriesFrom(copy.index + 1, raft.last.index, Number.MAX_SAFE_INTEGER) : [];
  copy.recorded.foresee(entries);
  const rest = entries.values();
  await pause.run(() => {
    const { done, value } = rest.next();
    if (done !== true) whileCommandsRun(() => copy.apply(value));
    return done === true || copy.damage !== undefined;
  });
  if (copy.failure !== undefined) throw machineFailed(copy.failure, "not-applied");
  return copy.machine;
}

/**
 * Applies a stored log.
 *
 * @param check - runs after the entry with that index
 * @returns the last position, or undefined if an entry is missing or the state is damaged
 */
export async function replay(
  replica: Replica,
  { snapshot, entries }: StoreContent,
  pause: Pause,
  upTo: Index,
  check?: { readonly index: Index; readonly run: () => Promise<void> },
): Promise<LogPosition | undefined> {
  let last: LogPosition = { index: 0, term: 0 };
  if (snapshot !== undefined) {
    replica.restore(snapshot.mark, snapshot.state);
    last = { index: snapshot.mark.index, term: snapshot.mark.term };
  }
  for (const entry of entries) {
    if (entry.index > upTo) break;
    if (entry.index > last.index) {
      if (entry.index !== last.index + 1) return undefined;
      whileCommandsRun(() => replica.apply(entry));
      if (replica.damage !== undefined) return undefined;
      last = { index: entry.index, term: entry.term };
      if (entry.index === check?.index) await check.run();
    }
    if (replica.failure !== undefined) throw machineFailed(replica.failure, "not-applied");
    // A single entry can be a megabyte, so the clock is checked after each one.
    if (pause.isDue) await pause.take();
  }
  return last;
}

/**
 * Finds the commands that a log records as failed. This runs before the log is applied, because a command whose bug has
 * since been fixed must not take effect on only this member.
 */
export function recordedIn(entries: readonly Entry[]): readonly CommandPlace[] {
  return entries.flatMap((entry) => failuresIn(entry));
}
