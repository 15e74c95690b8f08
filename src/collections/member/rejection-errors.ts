import { isRejection, type MosaikError, mosaikError } from "../../env/index.ts";
import { KINDS, type Kind, type Refusal } from "../state/index.ts";
import type { FullBacklog } from "../state/queue/index.ts";

/** Why a command had no effect. */
export interface Refused {
  readonly reason: string;
  readonly data: unknown;
}

/**
 * Builds the error for a request that the group rejected permanently.
 *
 * @param name - the collection of its first operation
 * @param rejected - the caller's values
 */
export function refusalError({ reason, data }: Refused, name: string, rejected: readonly unknown[] = []): MosaikError {
  const init = { outcome: "not-applied", hidden: { rejected } } as const;
  switch (reason as Refusal) {
    case "full": {
      const text = `the write would exceed the group's memory limit of ${data} bytes: delete some data, or raise \`maxBytes\` on all members if they have enough memory`;
      return mosaikError("group-full", text, { ...init, details: { bytesMax: data as number } });
    }
    case "reserved": {
      const text = `a write to \`${name}\` would fill the group beyond ${data} bytes, and Keyv stores leave a quarter of \`maxBytes\` free: delete some data, limit all caches with \`evictAboveBytes\` so that together they stay below that, or raise \`maxBytes\` on all members`;
      return mosaikError("group-full", text, { ...init, details: { bytesMax: data as number } });
    }
    case "backlog": {
      const full = data as FullBacklog;
      return mosaikError("group-full", backlogText(full), { ...init, details: { bytesMax: full.bytesMax } });
    }
    case "kind": {
      const text = `this call writes to a collection that already exists as ${KINDS[data as Kind]?.text}: use the matching definition or a different name`;
      return mosaikError("definition-conflict", text, { details: { name } });
    }
    case "lease-lost": {
      const text = "the lease was lost before the write, which had no effect";
      return mosaikError("lease-lost", text, { outcome: "not-applied", details: { token: data as number } });
    }
    case "not-a-number": {
      const text = `cannot increment a value of \`${name}\` that is not a number`;
      return mosaikError("bad-option", text, { details: { option: "key" } });
    }
    case "out-of-range": {
      const text = `incrementing a value of \`${name}\` would result in ${data}, which is outside the range of safe integers: store a bigint with \`update\``;
      return mosaikError("bad-option", text, { outcome: "not-applied", details: { option: "by" } });
    }
    case "no-value": {
      const text = `a new item of \`${name}\` needs a value, because of its \`schema\` or \`codec\`: pass \`{ value }\` to \`increment\``;
      return mosaikError("bad-option", text, { outcome: "not-applied", details: { option: "value" } });
    }
    case "too-large": {
      const text = `the items that one request removes from \`${name}\` may have at most ${data} bytes, so this call removed none: remove fewer at a time`;
      return mosaikError("too-large", text, { ...init, details: { bytesMax: data as number } });
    }
    default:
      return mosaikError("overloaded", "too many calls are waiting for the same keys: retry later", init);
  }
}

function backlogText({ name, bytesMax, of }: FullBacklog): string {
  const fix = "wait for the workers, delete failed jobs that you will not retry, or raise";
  if (of === "queue") return `the job would fill \`${name}\` beyond ${bytesMax} bytes: ${fix} the queue's \`maxBytes\``;
  const limit = `would fill the group beyond ${bytesMax} bytes, and backlogs leave the rest of \`maxBytes\` free`;
  if (of === "group") return `a job for \`${name}\` ${limit}: ${fix} \`maxBytes\` on all members`;
  return `\`${name}\` keeps its items until every queue that follows it has taken them. Another item ${limit}: start that queue's \`follow\` and \`work\`, or \`clear()\` the queue if it is no longer used`;
}

export function conditionFailed(name: string): MosaikError {
  const text = `a conditional write to \`${name}\` failed because the position did not match, so nothing was written: read it again and retry`;
  return mosaikError("condition-failed", text, { outcome: "not-applied", details: { name } });
}

/** Runs one of the group's checks in this process, and throws the error that the caller would get from the group. */
export function withRefusalErrors<T>(name: string, check: () => T): T {
  try {
    return check();
  } catch (refusal) {
    throw isRejection(refusal) ? refusalError(refusal, name) : refusal;
  }
}
