import { SortedIndex } from "../structures/sorted-index.ts";
import type {
  EdgeRecord,
  JobRecord,
  LaneRecord,
  MarkRecord,
  SlotRecord,
  WaiterRecord,
  WorkerRecord,
} from "./records.ts";

/**
 * When something about a lane changes by itself, by the group's time: its rate allows a start again, or it can be
 * forgotten. 0: never.
 */
export function laneDueMs({ restsUntilMs, open, running, starts }: LaneRecord): number {
  return restsUntilMs > 0 ? restsUntilMs : open + running === 0 ? starts.endsMs : 0;
}

const byOrder = (a: JobRecord, b: JobRecord): boolean => a.order < b.order;
const byWakeTime = (a: JobRecord, b: JobRecord): boolean =>
  a.wakeAtMs === b.wakeAtMs ? a.order < b.order : a.wakeAtMs < b.wakeAtMs;
const byLane = (a: JobRecord, b: JobRecord): boolean =>
  a.lane === b.lane ? a.order < b.order : (a.lane as string) < (b.lane as string);
export const byTurn = (a: JobRecord | LaneRecord, b: JobRecord | LaneRecord): boolean =>
  a.priority === b.priority ? a.order < b.order : a.priority < b.priority;
const byKey = (a: LaneRecord, b: LaneRecord): boolean => a.key < b.key;
const byLaneTime = (a: LaneRecord, b: LaneRecord): boolean =>
  laneDueMs(a) === laneDueMs(b) ? a.key < b.key : laneDueMs(a) < laneDueMs(b);
const byId = (a: WorkerRecord, b: WorkerRecord): boolean => a.enlistment.id < b.enlistment.id;

type SlotName = Pick<SlotRecord, "worker" | "token" | "index">;
export const bySlot = (a: SlotName, b: SlotName): boolean =>
  a.worker !== b.worker ? a.worker < b.worker : a.token !== b.token ? a.token < b.token : a.index < b.index;

type WaiterName = Pick<WaiterRecord, "id" | "caller">;
export const byCaller = (a: WaiterName, b: WaiterName): boolean => (a.id === b.id ? a.caller < b.caller : a.id < b.id);
const byOutcomeTime = (a: WaiterRecord, b: WaiterRecord): boolean =>
  a.dueMs === b.dueMs ? byCaller(a, b) : a.dueMs < b.dueMs;

type EdgeName = Pick<EdgeRecord, "id" | "child">;
export function byChild(a: EdgeName, b: EdgeName): boolean {
  if (a.id !== b.id) return a.id < b.id;
  return a.child.queue === b.child.queue ? a.child.id < b.child.id : a.child.queue < b.child.queue;
}

type MarkName = Pick<MarkRecord, "isList" | "name">;
export const byName = (a: MarkName, b: MarkName): boolean => (a.isList === b.isList ? a.name < b.name : b.isList);

/**
 * Everything that a queue looks up, in an order that never needs a scan. They follow from the records, so snapshots do
 * not hold them.
 */
export interface QueueIndexes {
  // Each job is in the one for its state.
  readonly waiting: SortedIndex<JobRecord>;
  readonly delayed: SortedIndex<JobRecord>;
  readonly blocked: SortedIndex<JobRecord>;
  readonly running: SortedIndex<JobRecord>;
  readonly done: SortedIndex<JobRecord>;
  readonly failed: SortedIndex<JobRecord>;
  readonly cancelled: SortedIndex<JobRecord>;
  /** Waiting jobs without a key, and the lanes that are parked among them. */
  readonly ready: SortedIndex<JobRecord | LaneRecord>;
  /** The other lanes that have a job to start. */
  readonly turns: SortedIndex<LaneRecord>;
  /** The jobs that hold a place in a lane. */
  readonly laned: SortedIndex<JobRecord>;
  /** Done and cancelled jobs that no other job needs. */
  readonly finished: SortedIndex<JobRecord>;
  /** Failed jobs that no other job needs. */
  readonly failures: SortedIndex<JobRecord>;
  readonly lanes: SortedIndex<LaneRecord>;
  readonly timedLanes: SortedIndex<LaneRecord>;
  readonly workers: SortedIndex<WorkerRecord>;
  readonly slots: SortedIndex<SlotRecord>;
  readonly waiters: SortedIndex<WaiterRecord>;
  /** The waiters whose job has ended. */
  readonly outcomes: SortedIndex<WaiterRecord>;
  /** The edges that keep their job. */
  readonly edges: SortedIndex<EdgeRecord>;
  readonly weakEdges: SortedIndex<EdgeRecord>;
  readonly marks: SortedIndex<MarkRecord>;
}

export function newIndexes(): QueueIndexes {
  return {
    waiting: new SortedIndex(byOrder),
    delayed: new SortedIndex(byWakeTime),
    blocked: new SortedIndex(byOrder),
    running: new SortedIndex(byOrder),
    done: new SortedIndex(byOrder),
    failed: new SortedIndex(byOrder),
    cancelled: new SortedIndex(byOrder),
    ready: new SortedIndex(byTurn),
    turns: new SortedIndex<LaneRecord>(byTurn),
    laned: new SortedIndex(byLane),
    finished: new SortedIndex(byWakeTime),
    failures: new SortedIndex(byWakeTime),
    lanes: new SortedIndex(byKey),
    timedLanes: new SortedIndex(byLaneTime),
    workers: new SortedIndex(byId),
    slots: new SortedIndex<SlotRecord>(bySlot),
    waiters: new SortedIndex<WaiterRecord>(byCaller),
    outcomes: new SortedIndex(byOutcomeTime),
    edges: new SortedIndex<EdgeRecord>(byChild),
    weakEdges: new SortedIndex<EdgeRecord>(byChild),
    marks: new SortedIndex<MarkRecord>(byName),
  };
}

export function forkIndexes(indexes: QueueIndexes): QueueIndexes {
  const copy: Record<keyof QueueIndexes, { fork(): unknown }> = { ...indexes };
  for (const name of Object.keys(copy) as (keyof QueueIndexes)[]) copy[name] = indexes[name].fork();
  return copy as QueueIndexes;
}
