import type { Store } from "../store.ts";
import { queueIn } from "./collection.ts";
import type { QueueEdit } from "./edit.ts";
import { mayKeepParents } from "./memory-budget.ts";
import { type EdgeRecord, JobDraft, type JobName, type JobRecord } from "./records.ts";

// How a job (the child) waits for the jobs in its `after` (its parents). The group records which of them did not
// succeed, and the worker that takes the child decides whether it runs.

/** The reason of a job that did not run, because one of its parents did not succeed. */
export const DEPENDENCY_FAILED = "dependency-failed";

/** The parent that keeps a job from running, if any. */
export function failedParentOf(store: Store, queue: string, job: JobRecord): JobName | undefined {
  if (job.after.length === 0 || job.extras?.runAfterFailure === true) return undefined;
  if (job.failedAfter !== undefined) return job.after[job.failedAfter[0] as number];
  // Nothing is recorded of the parents that ended before version 6, but their edges keep them.
  return job.after.find((name) => {
    const other = queueIn(store, name.queue);
    const parent = other?.entries.get(name.id);
    if (parent === undefined || parent === job || parent.state === "done") return false;
    const isSameJob = parent.serial <= job.serial || (store.version < 6 && parent.hasEnded);
    return isSameJob && other?.edge(name.id, { queue, id: job.id }) !== undefined;
  });
}

/**
 * Makes a job wait for its parents that have not ended.
 *
 * @param retried - its previous record, if it is retried. If its parents have failed it, it also waits for the next
 * end of those that are still failed or cancelled
 */
export function linkParents(edit: QueueEdit, job: JobDraft, retried: JobRecord | undefined): void {
  if (job.after.length === 0) return;
  const child = { queue: edit.queue.name, id: job.id };
  const awaitsRetries = edit.store.version >= 6 && retried !== undefined && isFailedByParent(retried);
  const [failedBefore, failed] = [new Set(retried?.failedAfter), [] as number[]];
  for (const [index, { queue, id }] of job.after.entries()) {
    const other = edit.of(queue);
    const parent = other?.queue.entries.get(id);
    if (parent === undefined && failedBefore.has(index)) failed.push(index);
    if (other === undefined || parent === undefined || other.queue.edge(id, child) !== undefined) continue;
    const hasFailed = parent.hasEnded && parent.state !== "done" && !(other === edit && id === job.id);
    const isWeak = hasFailed && awaitsRetries;
    const isOpen = isWeak || !parent.hasEnded;
    other.put(undefined, { type: "edge", id: parent.id, child, isOpen, isWeak });
    if (isOpen) job.blockers++;
    if (hasFailed) failed.push(index);
  }
  setFailedAfter(edit, job, failed);
}

export function isFailedByParent({ state, failure }: JobRecord): boolean {
  return state === "failed" && failure?.reason === DEPENDENCY_FAILED;
}

/**
 * @param mayBeRetried - the job has failed, so it keeps weak edges to the parents that have failed it. If there is
 * room, it also keeps those that are done, whose results a retry needs
 */
export function releaseParents(edit: QueueEdit, job: JobRecord, mayBeRetried = false): void {
  if (job.after.length === 0) return;
  const failed = new Set(job.failedAfter);
  const keepsDone = mayBeRetried && mayKeepParents(edit.store, job);
  for (const [index, { queue, id }] of job.after.entries()) {
    const other = edit.of(queue);
    const edge = other?.queue.edge(id, { queue: edit.queue.name, id: job.id });
    if (other === undefined || edge === undefined) continue;
    if (mayBeRetried && (edge.isWeak || failed.has(index))) other.put(edge, { ...edge, isWeak: true });
    else if (!keepsDone || other.queue.entries.get(id)?.state !== "done") other.put(edge, undefined);
  }
}

/** Passes the end of a job on to its children. */
export function updateChildren(edit: QueueEdit, { id, state }: JobRecord): void {
  const edges = edit.queue.edgesOf(id);
  const weakEdges = edit.queue.weakEdgesOf(id);
  if (edges.length === 0 && weakEdges.length === 0) return;
  const isParent = (one: JobName | undefined): boolean => isNameOf(one, edit, id);
  for (const { edge, other, known } of childrenOf(edit, [...edges, ...weakEdges])) {
    const { failedAfter = [], after } = known;
    const others = failedAfter.filter((index) => !isParent(after[index]));
    const hasRecovered = state === "done" && others.length < failedAfter.length;
    if (!edge.isOpen && !hasRecovered) continue;
    const job = new JobDraft(known);
    setFailedAfter(edit, job, state === "done" ? others : [...others, after.findIndex(isParent)]);
    edit.put(edge, { ...edge, isOpen: false, isWeak: false });
    if (edge.isOpen && --job.blockers === 0) place(other, job);
    other.putJob(known, job);
  }
}

/** The children that still wait for other jobs also wait for the retry of this one. */
export function blockChildrenAgain(edit: QueueEdit, id: string): void {
  for (const { edge, other, known } of childrenOf(edit, edit.queue.edgesOf(id))) {
    const hasFailedIt = known.failedAfter?.some((index) => isNameOf(known.after[index], edit, id)) === true;
    if (edge.isOpen || known.state !== "blocked" || !hasFailedIt) continue;
    edit.put(edge, { ...edge, isOpen: true });
    other.putJob(known, Object.assign(new JobDraft(known), { blockers: known.blockers + 1 }));
  }
}

/** Forgets an ended job that no edge keeps. The children that waited for its retry then fail again. */
export function dropJob(edit: QueueEdit, job: JobRecord): void {
  if (job.state === "failed") releaseParents(edit, job);
  const edges = edit.queue.weakEdgesOf(job.id);
  if (edges.length > 0) releaseChildren(edit, edges);
  edit.putJob(job, undefined);
}

function releaseChildren(edit: QueueEdit, edges: readonly EdgeRecord[]): void {
  for (const { edge, other, known } of childrenOf(edit, edges)) {
    edit.put(edge, undefined);
    if (!edge.isOpen) continue;
    const job = new JobDraft(known);
    if (--job.blockers === 0) place(other, job);
    other.putJob(known, job);
  }
}

export function setFailedAfter({ store }: QueueEdit, job: JobDraft, indexes: readonly number[]): void {
  if (indexes.length > 0 && store.version >= 6) job.failedAfter = indexes;
  else if (job.failedAfter !== undefined) delete job.failedAfter;
}

/** Only the leader's clock ends a delay, so a job that had one is delayed even if its time seems to have passed. */
export function place(edit: QueueEdit, job: JobDraft): void {
  job.state = job.blockers > 0 ? "blocked" : job.dueAtMs > job.addedAtMs ? "delayed" : "waiting";
  job.wakeAtMs = job.state === "delayed" ? job.dueAtMs : 0;
  job.order = edit.nextOrder();
}

function isNameOf(name: JobName | undefined, { queue }: QueueEdit, id: string): boolean {
  return name?.id === id && name.queue === queue.name;
}

type Child = Readonly<{ edge: EdgeRecord; other: QueueEdit; known: JobRecord }>;

/** In the order in which they were added, so that those that become due together start in that order. */
function childrenOf(edit: QueueEdit, edges: readonly EdgeRecord[]): readonly Child[] {
  const children = edges.flatMap((edge) => {
    const other = edit.of(edge.child.queue);
    const known = other?.queue.entries.get(edge.child.id);
    return other === undefined || known === undefined ? [] : [{ edge, other, known }];
  });
  return children.sort((a, b) => a.known.order - b.known.order);
}
