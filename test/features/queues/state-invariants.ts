/** What must hold in the state of queues after every command. Everything that the state keeps up to date step by step is counted again here. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionsState, KINDS, ListCollection } from "../../../src/collections/state/index.ts";
import { collectionBytes } from "../../../src/collections/state/memory-costs.ts";
import {
  JOB_STATES,
  type JobRecord,
  QueueCollection,
  type QueueRecord,
  queueIn,
  recordBytes,
} from "../../../src/collections/state/queue/index.ts";

type Records<Type> = Extract<QueueRecord, { type: Type }>[];

export const queuesOf = (state: CollectionsState): QueueCollection[] =>
  [...state.all].filter((one) => one instanceof QueueCollection);

export function recordsOf<Type extends QueueRecord["type"]>(queue: QueueCollection, type: Type): Records<Type> {
  return [...queue.items()].filter((record) => record.type === type) as Records<Type>;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

export function checkState(state: CollectionsState): void {
  let bytes = 0;
  for (const collection of state.all) {
    const own = sum(Array.from(collection.items(), (item) => collection.bytesOf(item, 2)));
    bytes += own + collectionBytes(collection.name, KINDS[collection.kind], 2);
    if (collection instanceof ListCollection) checkList(state, collection);
    if (!(collection instanceof QueueCollection)) continue;
    equal(collection.bytes, own, "the memory of a queue");
    ok(!collection.isEmpty, "an empty queue is dropped");
    const jobs = recordsOf(collection, "job");
    checkJobs(collection, jobs);
    checkLanes(collection, jobs);
    checkSlots(collection, jobs);
    checkEdges(state, collection, jobs);
    for (const { isList, name } of collection.indexes.marks.capture())
      ok(!isList || (state.find(name) as ListCollection).cursors.has(collection.name), "a followed list has a cursor");
  }
  equal(state.bytes, bytes, "the memory of the group");
  equal(state.finishedJobBytes, sum(queuesOf(state).map((queue) => queue.finishedBytes)), "`finishedJobBytes`");
}

function checkList(state: CollectionsState, list: ListCollection): void {
  ok(list.size > 0 || list.cursors.size > 0, "an empty list without followers is dropped");
  for (const [queue, { taken }] of list.cursors) {
    ok(taken >= 0 && taken <= list.size, "a cursor is within its list");
    ok(queueIn(state, queue)?.mark(true, list.name), "a cursor belongs to a queue that follows the list");
  }
}

function checkIndex(queue: QueueCollection, name: keyof QueueCollection["indexes"], expected: readonly object[]): void {
  const actual: object[] = [...queue.indexes[name].capture()];
  ok(actual.length === expected.length && expected.every((one) => actual.includes(one)), `the index \`${name}\``);
}

function checkJobs(queue: QueueCollection, jobs: readonly JobRecord[]): void {
  equal(queue.entries.size, jobs.length, "each job is in the index of one state");
  equal(new Set(jobs.map(({ order }) => order)).size, jobs.length, "the order of jobs is unique");
  for (const job of jobs) {
    ok(queue.entries.get(job.id) === job, "an index has the current record of a job");
    equal(job.hasEnded, JOB_STATES.indexOf(job.state) > JOB_STATES.indexOf("running"));
    ok(job.next === undefined || job.state === "running", "only a running job has a replacement");
    ok(job.attempts >= Number(job.state === "running"), "a running job has an attempt");
  }
  const edges = [...queue.indexes.edges.capture()];
  const unneeded = jobs.filter((job) => job.hasEnded && !edges.some(({ id }) => id === job.id));
  const failures = unneeded.filter((job) => job.state === "failed");
  const finished = unneeded.filter((job) => job.state !== "failed");
  checkIndex(queue, "failures", failures);
  checkIndex(queue, "finished", finished);
  equal(queue.finishedBytes, sum(finished.map(recordBytes)), "the memory of finished jobs");
  const needed = jobs.filter((job) => job.state === "done" && !finished.includes(job));
  equal(queue.neededBytes, sum(needed.map(recordBytes)), "the memory of done jobs that others keep");
  equal(
    queue.failedBytes,
    sum(jobs.filter(({ state }) => state === "failed").map(recordBytes)),
    "the memory of failed jobs",
  );
  const waiters = [...queue.indexes.waiters.capture()];
  for (const { id, dueMs } of waiters)
    ok(dueMs > 0 || queue.entries.get(id)?.hasEnded === false, "a `run` has an outcome or a job that can end");
  const outcomes = waiters.filter(({ dueMs }) => dueMs > 0);
  checkIndex(queue, "outcomes", outcomes);
}

/** Every waiting job is in `ready`, or in a lane that is there or waits for something that will happen. */
function checkLanes(queue: QueueCollection, jobs: readonly JobRecord[]): void {
  const lanes = [...queue.indexes.lanes.capture()];
  const slots = [...queue.indexes.slots.capture()];
  const open = jobs.filter((job) => !job.hasEnded);
  for (const { lane } of [...open, ...slots]) ok(lane === undefined || queue.lane(lane), "a key in use has a lane");
  const laned = open.filter((job) => job.lane !== undefined && job.holdsPlace).sort((a, b) => a.order - b.order);
  for (const lane of lanes) {
    equal(lane.open, open.filter((job) => job.lane === lane.key).length, "the open jobs of a lane");
    equal(lane.running, slots.filter((slot) => slot.lane === lane.key).length, "the slots of a lane");
    ok(!lane.isFull || lane.running > 0, "a full lane has a slot to release");
    const head = laned.find((job) => job.lane === lane.key);
    const canStart = head?.state === "waiting" && !lane.isFull && lane.restsUntilMs === 0;
    equal(lane.order > 0, canStart, "a lane is ready if its first job can start");
    if (lane.isParked) equal(lane.order, head?.dueOrder, "a parked lane has the order of its first job");
    if (canStart) equal(lane.priority, head.priority, "a lane has the priority of its first job");
  }
  const keyless = open.filter((job) => job.lane === undefined && job.state === "waiting");
  const timed = lanes.filter((lane) => lane.restsUntilMs > 0 || lane.open + lane.running === 0);
  checkIndex(queue, "laned", laned);
  checkIndex(queue, "ready", [...keyless, ...lanes.filter(({ isParked }) => isParked)]);
  checkIndex(
    queue,
    "turns",
    lanes.filter(({ order, isParked }) => order > 0 && !isParked),
  );
  checkIndex(queue, "timedLanes", timed);
}

function checkSlots(queue: QueueCollection, jobs: readonly JobRecord[]): void {
  const slots = [...queue.indexes.slots.capture()];
  for (const slot of slots) ok(queue.worker(slot.worker), "a slot has a worker");
  for (const { enlistment, running } of queue.indexes.workers.capture())
    equal(running, slots.filter(({ worker }) => worker === enlistment.id).length, "the slots of a worker");
  for (const { id, state, attempt } of jobs) {
    const hasSlot = slots.some((one) => one.id === id && one.token === attempt?.token && one.worker === attempt.worker);
    ok(state !== "running" || hasSlot, "a running job has a slot, or it would never end");
  }
}

function checkEdges(state: CollectionsState, queue: QueueCollection, jobs: readonly JobRecord[]): void {
  for (const { id, child, isOpen } of queue.indexes.edges.capture()) {
    const parent = queue.entries.get(id);
    ok(parent !== undefined && !(isOpen && parent.hasEnded), "an edge has a job, and is closed once that has ended");
    const waiting = queueIn(state, child.queue)?.entries.get(child.id);
    const isNamed = waiting?.after.some((name) => name.queue === queue.name && name.id === id);
    const mayRun = waiting?.hasEnded === false || (state.version >= 6 && waiting?.state === "failed" && !isOpen);
    deepEqual([mayRun, isNamed], [true, true], "an edge belongs to an open or failed job that names it");
  }
  for (const { id, child, isOpen } of queue.indexes.weakEdges.capture()) {
    const [parent, job] = [queue.entries.get(id), queueIn(state, child.queue)?.entries.get(child.id)];
    ok(parent !== undefined && parent.state !== "done", "a weak edge has a job that has not succeeded");
    const isNamed = job?.failedAfter?.some((at) => job.after[at]?.queue === queue.name && job.after[at].id === id);
    deepEqual(
      [job?.state, isNamed],
      [isOpen ? "blocked" : "failed", true],
      "a weak edge belongs to a job that it failed",
    );
  }
  const open = queuesOf(state).flatMap((one) => recordsOf(one, "edge").filter(({ isOpen }) => isOpen));
  for (const job of jobs) {
    ok(
      job.failedAfter === undefined || (state.version >= 6 && job.failedAfter.length > 0),
      "`failedAfter` is not empty",
    );
    equal(job.blockers, open.filter(({ child }) => child.queue === queue.name && child.id === job.id).length);
    equal(job.state === "blocked", job.blockers > 0, "a job is blocked while it has blockers");
  }
}

/** Holds once the leader has sent `expire` for all alarms that were due, so it fails if a record has no alarm. */
export function checkNothingIsDue(state: CollectionsState, timeMs: number, wallMs: number): void {
  for (const queue of queuesOf(state)) {
    const { delayed, finished, failures, lanes, outcomes, workers } = queue.indexes;
    for (const job of delayed.capture()) ok(job.wakeAtMs > wallMs, "a delayed job is overdue");
    for (const job of [...finished.capture(), ...failures.capture()])
      ok(job.wakeAtMs + 1_000 > wallMs, "an ended job is kept too long");
    for (const { restsUntilMs, open, running, starts } of lanes.capture()) {
      ok(restsUntilMs === 0 || restsUntilMs > timeMs, "a lane rests too long");
      ok(open + running > 0 || restsUntilMs > 0 || starts.endsMs > timeMs, "an unused lane is kept too long");
    }
    for (const { dueMs } of outcomes.capture()) ok(dueMs > timeMs, "the outcome of a `run` is kept too long");
    for (const { heardMs, enlistment } of workers.capture())
      ok(heardMs + enlistment.leaseMs > timeMs, "a worker outlives its lease");
  }
}
