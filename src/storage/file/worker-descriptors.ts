import { closeSync, openSync } from "node:fs";
import type { FileStats, JobRunner, SystemCall } from "./system-calls.ts";

/**
 * Makes the calling worker thread open and close all descriptors itself, and leaves everything else to `run`.
 *
 * Node tracks the descriptors that a worker opens, and closes those that remain when it exits. The threads that a worker
 * starts inherit this, whatever their options say. So a disk thread that had opened a file would close that number on
 * exit, although a different thread still writes to it, or the application has reused it. The worker's own descriptors
 * are safe, because Node closes them only after it has stopped the disk threads, even in `worker.terminate()`.
 *
 * The two calls do not wait for the disk, because a disk thread has just created or looked up the file. Node's pool
 * could make them too, but a write that needs a new segment would then wait behind the application's work.
 */
export function keepDescriptorsHere(run: JobRunner, pool: JobRunner): JobRunner {
  const open = async (path: string, flags: string, mode: number): Promise<number> => {
    const isNew = flags === "wx+";
    await run({ calls: [isNew ? ["writeFile", path, "", { flag: "wx", mode }] : ["stat", path]] });
    return openSync(path, isNew ? "r+" : flags);
  };
  const close = async (descriptor: number, rest: readonly SystemCall[]): Promise<unknown> => {
    const stats = (await run({ calls: [["fstat", descriptor]] }).catch(() => undefined)) as FileStats | undefined;
    // Closing a deleted file frees its blocks, which can take seconds.
    if (stats === undefined || stats.nlink === 0) await pool({ calls: [["close", descriptor]] });
    else closeSync(descriptor);
    return rest.length === 0 ? undefined : run({ calls: rest });
  };
  return (job) => {
    const [call] = job.calls;
    if (call?.[0] === "open") return open(call[1], call[2], call[3]);
    return call?.[0] === "close" ? close(call[1], job.calls.slice(1)) : run(job);
  };
}
