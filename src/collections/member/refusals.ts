import { type MosaikError, mosaikError } from "../../env/index.ts";
import { Rejection } from "../../groups/index.ts";
import { KINDS, type Kind, type Refusal } from "../state/index.ts";

/** Why a command had no effect. */
export interface Refused {
  readonly reason: string;
  readonly data: unknown;
}

/**
 * The error for a request that was refused for good.
 *
 * @param name - the collection of its first operation
 * @param rejected - the caller's values
 */
export function refusalError({ reason, data }: Refused, name: string, rejected: readonly unknown[] = []): MosaikError {
  const init = { outcome: "not-applied", hidden: { rejected } } as const;
  switch (reason as Refusal) {
    case "full": {
      const text = `the collections may take ${data} bytes: delete something, or raise \`maxBytes\` on all members`;
      return mosaikError("group-full", text, { ...init, details: { bytesMax: data as number } });
    }
    case "kind": {
      const text = `a collection that this call writes is ${KINDS[data as Kind]?.text} in this group`;
      return mosaikError("definition-conflict", text, { details: { name } });
    }
    case "lease-lost": {
      const text = "the lease was lost before the write, which had no effect";
      return mosaikError("lease-lost", text, { outcome: "not-applied", details: { token: data as number } });
    }
    case "not-a-number": {
      const text = `a value of \`${name}\` is no number, so nothing can be added to it`;
      return mosaikError("bad-option", text, { details: { option: "key" } });
    }
    case "out-of-range": {
      const text = `adding to a value of \`${name}\` would give ${data}, which is beyond the safe integers: store a bigint with \`update\``;
      return mosaikError("bad-option", text, { outcome: "not-applied", details: { option: "by" } });
    }
    default:
      return mosaikError("overloaded", "too many calls wait for the same keys", init);
  }
}

export function conditionFailed(name: string): MosaikError {
  const text = `a conditional write to \`${name}\` found another position than expected, so nothing was written: read it again`;
  return mosaikError("condition-failed", text, { outcome: "not-applied", details: { name } });
}

/** Runs one of the group's checks in this process, and throws the error that the caller would get from the group. */
export function withRefusalErrors<T>(name: string, check: () => T): T {
  try {
    return check();
  } catch (refusal) {
    throw refusal instanceof Rejection ? refusalError(refusal, name) : refusal;
  }
}
