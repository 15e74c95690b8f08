import { badOption, checkInteger, LIMITS } from "../../env/index.ts";
import { textOf } from "../queue/options.ts";

/**
 * Names one attempt. It is not secret: the gateway checks that the attempt belongs to a worker of the caller's grant.
 */
export interface JobLease {
  readonly history: string;
  readonly worker: string;
  /** The position of the command that took the job. */
  readonly token: number;
  readonly index: number;
  readonly id: string;
}

export function encodeJobLease({ history, worker, token, index, id }: JobLease): string {
  return Buffer.from(JSON.stringify([history, worker, token, index, id])).toString("base64url");
}

/** @throws `bad-option` */
export function decodeJobLease(text: unknown): JobLease {
  try {
    if (typeof text !== "string" || text.length > 16 * LIMITS.collectionKeyBytesMax) throw new TypeError();
    const [history, worker, token, index, id] = JSON.parse(Buffer.from(text, "base64url").toString());
    return {
      history: textOf("history", history),
      worker: workerNameOf(worker),
      token: checkInteger("token", token, 1),
      index: checkInteger("index", index, 0),
      id: textOf("id", id),
    };
  } catch {
    throw badOption("lease", "must be the `lease` of a job that `take` has returned");
  }
}

export function workerNameOf(worker: unknown): string {
  const max = LIMITS.remoteNameLengthMax;
  if (typeof worker === "string" && worker.length > 0 && worker.length <= max) return worker;
  throw badOption("worker", `must be a string of 1 to ${max} characters that no other worker uses, such as a UUID`);
}
