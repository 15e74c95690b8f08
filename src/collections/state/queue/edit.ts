import { KIND } from "../kind-codes.ts";
import type { Store } from "../store.ts";
import { type QueueCollection, queueIn } from "./collection.ts";
import { NO_STARTS } from "./rate-limit.ts";
import type { JobDraft, JobRecord, LaneRecord, QueueRecord } from "./records.ts";

type LaneChange = Partial<Pick<LaneRecord, "isParked" | "isFull" | "restsUntilMs" | "starts">> & {
  /** `open` and `running` are differences, which are added to the lane's counts. */
  readonly open?: number;
  readonly running?: number;
  /** The lane gives up its turn, and moves behind the other lanes that are ready. */
  readonly yields?: boolean;
};

const NEW_LANE = { open: 0, running: 0, order: 0, isParked: false, isFull: false, restsUntilMs: 0, starts: NO_STARTS };

/**
 * The changes of one operation to one queue. Every record is written through it, so that the memory count, the lanes
 * and the watchers stay up to date. A *lane* is the scheduling state of the jobs that share a `key`.
 */
export class QueueEdit {
  readonly store: Store;
  readonly queue: QueueCollection;
  /**
   * The edits of all queues that this operation has opened, this one included. Undefined while there is only this one.
   */
  #others: Map<string, QueueEdit> | undefined;

  /** Runs `work` on a queue, which is created if necessary, and dropped if it is empty afterwards. */
  static run<R>(store: Store, name: string, work: (edit: QueueEdit) => R): R {
    const edit = new QueueEdit(store, store.open(name, KIND.queue) as QueueCollection);
    const result = work(edit);
    for (const one of edit.#others?.values() ?? [edit]) one.#finishEdit();
    return result;
  }

  private constructor(store: Store, queue: QueueCollection) {
    this.store = store;
    this.queue = queue;
  }

  /** The edit of any queue within the same operation. Undefined if there is no such queue. */
  of(name: string): QueueEdit | undefined {
    if (name === this.queue.name) return this;
    this.#others ??= new Map([[this.queue.name, this]]);
    const known = this.#others.get(name);
    const queue = known === undefined ? queueIn(this.store, name) : undefined;
    if (queue === undefined) return known;
    const edit = new QueueEdit(this.store, queue);
    edit.#others = this.#others.set(name, edit);
    return edit;
  }

  nextOrder(): number {
    return ++this.queue.lastOrder;
  }

  /** Adds a record (no `before`), replaces it, or removes it (no `after`). Jobs must use `putJob`. */
  put<R extends QueueRecord>(before: R | undefined, after: R | undefined): void {
    const { store, queue } = this;
    const { bytes, finishedBytes } = queue;
    queue.replace(before, after);
    queue.changedAt = store.position;
    store.bytes += queue.bytes - bytes;
    store.finishedJobBytes += queue.finishedBytes - finishedBytes;
    const { type } = (after ?? before) as R;
    if (type === "job" || type === "waiter" || type === "mark") store.onChange(queue, { before, after });
  }

  /** Like `put`, and also updates the number of open jobs in the lanes that the job leaves and enters. */
  putJob(before: JobRecord | undefined, after: JobDraft | undefined): void {
    if (after !== undefined) after.position = this.store.position;
    this.put(before, after);
    const left = before?.hasEnded === false ? before.lane : undefined;
    const entered = after?.hasEnded === false ? after.lane : undefined;
    if (left !== undefined) this.updateLane(left, { open: left === entered ? 0 : -1 });
    if (entered !== undefined && entered !== left) this.updateLane(entered, { open: 1 });
  }

  /**
   * Applies a change to a lane, and recomputes its `order`: its turn among the lanes whose first job can start, or 0 if
   * that job cannot. Removes a lane that has no jobs left, once its rate limit no longer counts earlier starts.
   */
  updateLane(key: string, change: LaneChange): void {
    const before = this.queue.lane(key);
    const base = before ?? NEW_LANE;
    const { isFull = base.isFull, restsUntilMs = base.restsUntilMs, starts = base.starts } = change;
    const [open, running] = [base.open + (change.open ?? 0), base.running + (change.running ?? 0)];
    if (open + running === 0 && starts.endsMs <= this.store.timeMs) return before && this.put(before, undefined);
    const head = this.queue.headOf(key);
    const isReady = head?.state === "waiting" && !isFull && restsUntilMs === 0;
    const isParked = isReady && (change.isParked ?? (base.isParked && base.order === head.dueOrder));
    const keepsTurn = base.order > 0 && !base.isParked && change.yields !== true;
    const order = !isReady ? 0 : isParked ? head.dueOrder : keepsTurn ? base.order : this.nextOrder();
    const priority = head?.priority ?? 0;
    this.put(before, { type: "lane", key, open, running, priority, order, isParked, isFull, restsUntilMs, starts });
  }

  #finishEdit(): void {
    const { store, queue } = this;
    queue.setAlarms(store);
    // Workers also need to know of changes to lanes, slots and other workers.
    if (queue.changedAt === store.position) store.onChange(queue, {});
    if (queue.isEmpty) store.drop(queue.name);
  }
}
