import type nodeFs from "node:fs";
import { codeOf } from "./file-system.ts";

/** The functions of Node that are used here. Tests replace them to imitate other operating systems. */
export type NodeFiles = Pick<
  typeof nodeFs,
  | "close"
  | "fdatasync"
  | "fstat"
  | "fsync"
  | "mkdir"
  | "open"
  | "read"
  | "readdir"
  | "rename"
  | "rm"
  | "stat"
  | "statfs"
  | "unlink"
  | "write"
  | "writeFile"
>;

export type FileStats = Pick<nodeFs.Stats, "dev" | "ino" | "nlink" | "size">;

/**
 * A function of `node:fs` and its arguments, as plain data that can be passed to another thread.
 *
 * `read` and `write` use all bytes of their job, and `read` returns fewer only at the end of the file. `stat` returns
 * null if the path leads nowhere.
 */
export type SystemCall =
  | readonly ["open", path: string, flags: "r" | "r+" | "wx+", mode: number]
  | readonly ["close" | "fdatasync" | "fstat" | "fsync", descriptor: number]
  | readonly ["read", descriptor: number, position: number]
  | readonly ["write", descriptor: number, position: number, bytesPerCall: number]
  | readonly ["writeFile", path: string, text: "", options: { readonly flag: "wx"; readonly mode: number }]
  | readonly ["mkdir", path: string, mode: number]
  | readonly ["readdir" | "stat" | "statfs" | "unlink", path: string]
  | readonly ["rm", path: string, options: nodeFs.RmOptions]
  | readonly ["rename", from: string, to: string];

/** The most bytes that one job reads or writes. */
export const JOB_BYTES_MAX = 1024 * 1024;

/** System calls that run one after the other, until one fails. */
export interface DiskJob {
  readonly calls: readonly SystemCall[];
  /** The source of `write`, or the target of `read`, which must be the first call. */
  readonly bytes?: Uint8Array;
  /** True if the job can take long on a healthy disk, so that log writes must not queue behind it. */
  readonly isBulk?: boolean;
}

/** Runs a job, and resolves with the result of its last call. */
export type JobRunner = (job: DiskJob) => Promise<unknown>;

/** Runs jobs on Node's thread pool, with one trip for each call. */
export function poolRunner(fs: NodeFiles): JobRunner {
  /** `node:fs/promises` is avoided, because its file handles cost more and may close late. */
  const start = <T>(name: keyof NodeFiles, ...args: readonly unknown[]): Promise<T> =>
    new Promise((resolve, reject) => {
      const done = (error: unknown, value: T): void => (error ? reject(error) : resolve(value));
      Reflect.apply(fs[name], fs, [...args, done]);
    });
  const transfer = async (name: "read" | "write", descriptor: number, position: number, bytes: Uint8Array) => {
    let at = 0;
    while (at < bytes.length) {
      const count = await start<number>(name, descriptor, bytes, at, bytes.length - at, position + at);
      if (count === 0 && name === "read") break;
      at += count;
    }
    return at;
  };
  return async ({ calls, bytes = new Uint8Array(0) }) => {
    let result: unknown;
    for (const call of calls) {
      const [name, ...args] = call;
      if (call[0] === "read" || call[0] === "write") result = await transfer(call[0], call[1], call[2], bytes);
      else if (name === "stat") result = await start(name, ...args).catch(nullIfMissing);
      else result = await start(name, ...args);
    }
    return result;
  };
}

function nullIfMissing(cause: unknown): null {
  if (codeOf(cause) === "ENOENT" || codeOf(cause) === "ENOTDIR") return null;
  throw cause;
}
