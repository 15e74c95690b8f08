import { isError, MosaikError, mosaikError } from "../../env/index.ts";
import { codeOf, isNoRoom, isSystemError } from "./file-system.ts";
import { NewerVersion } from "./frames.ts";

/** Translates an error for callers of `Network.create`. There only a full disk is worth another attempt. */
export function startError(cause: unknown, path: string): MosaikError<"storage-failed" | "storage-full"> {
  if (MosaikError.is(cause, "storage-failed", "storage-full")) return cause;
  return isNoRoom(cause) ? refusal(cause, path) : failure(cause, path);
}

/**
 * Translates an error for callers of a store. An operating system error is retryable (`storage-full`); corrupt or
 * unreadable content is not.
 */
export function storageError(cause: unknown, path: string): MosaikError<"storage-failed" | "storage-full"> {
  if (MosaikError.is(cause, "storage-failed", "storage-full")) return cause;
  return isSystemError(cause) ? refusal(cause, path) : failure(cause, path);
}

/**
 * The operating system rejected the write, and nothing of it remains.
 *
 * @param cause - the error of the operating system
 */
export function refusal(cause: unknown, folder: string): MosaikError<"storage-full"> {
  const what = isNoRoom(cause) ? "the disk is full" : "the disk is currently unavailable";
  return mosaikError("storage-full", `${what}: ${messageOf(cause)}`, {
    outcome: "not-applied",
    details: { path: pathOf(cause) ?? folder },
    cause,
  });
}

function failure(cause: unknown, folder: string): MosaikError<"storage-failed"> {
  const what =
    cause instanceof NewerVersion ? "the store was written by a newer version of mosaik" : "the store failed";
  return mosaikError("storage-failed", `${what}: ${messageOf(cause)}`, {
    details: { path: pathOf(cause) ?? folder },
    cause,
  });
}

function messageOf(cause: unknown): string {
  return isError(cause) ? cause.message : String(cause);
}

function pathOf(cause: unknown): string | undefined {
  if (codeOf(cause) === undefined || !("path" in (cause as object))) return undefined;
  const { path } = cause as { readonly path: unknown };
  return typeof path === "string" ? path : undefined;
}
