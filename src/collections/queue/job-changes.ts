import { changeBytes, type EntryChange, EntryChanges } from "../entry-changes.ts";
import type { ItemChange } from "../state/index.ts";
import { type JobRecord, type QueueRecord, recordBytes } from "../state/queue/index.ts";

/** Buffers a queue's changes for one watcher. A job has a key, a value and a position, so it is buffered like an entry of a map. */
export class JobChanges<T> extends EntryChanges<T> {
  override add(change: ItemChange): void {
    const [before, after] = [change.before, change.after] as (QueueRecord | undefined)[];
    if ((after ?? before)?.type !== "job") return;
    // One of the jobs that it waits for has ended, which a reader cannot see.
    const [old, now] = [before, after] as (JobRecord | undefined)[];
    if (old?.state !== "blocked" || now?.state !== "blocked" || old.blockers === now.blockers) super.add(change);
  }

  override push(change: EntryChange, bytes?: number): void {
    const job = (change.after ?? change.before) as unknown as JobRecord;
    super.push(change, bytes ?? changeBytes("", "") + recordBytes(job));
  }
}
