import { type BufferedSubscription, MosaikError } from "../../env/index.ts";
import type { Collection } from "../state/index.ts";

/** A reader that continues from a position which the application stored. */
export interface Resumable {
  readonly since: number | undefined;
  /** Ignores all changes until `resume`. */
  pause(): void;
  /**
   * Continues with the items after `since`.
   *
   * @param reset - set if `since` is of a different history, and this one started at `start`
   */
  resume(now: Collection | undefined, reset?: { readonly since: number; readonly start: number }): void;
}

/** The replica, as a reader sees it. */
export interface ReadReplica {
  /** `start` is the position at which its history started. */
  readonly view: () => { readonly start: number; readonly position: number; readonly now: Collection | undefined };
  /**
   * Resolves once the replica has every acknowledged write.
   *
   * @throws `group-offline`
   */
  readonly sync: () => Promise<unknown>;
}

/**
 * Checks a stored position against the replica. A position ahead of it comes from a faster member or from a history
 * that is gone, and only the leader knows which, so the reader waits for a strong read.
 */
export async function resume<T>(
  reader: Resumable,
  subscription: BufferedSubscription<T>,
  { view, sync }: ReadReplica,
): Promise<void> {
  const { since = 0 } = reader;
  if (since === 0) return;
  try {
    reader.pause();
    let isCurrent = false;
    while (!isCurrent && view().position < since) {
      isCurrent = await sync().then(() => true, falseIfOffline);
      if (subscription.isEnded) return;
    }
    resumeAt(reader, view());
    subscription.wake();
  } catch (reason) {
    subscription.end(MosaikError.is(reason, "closed") ? undefined : { reason });
  }
}

/** Continues a paused reader on a replica that has reached its position, or is current. */
export function resumeAt(reader: Resumable, { start, position, now }: ReturnType<ReadReplica["view"]>): void {
  const { since = 0 } = reader;
  if (position < since) reader.resume(now, { since: 0, start });
  else reader.resume(now, since < start ? { since, start } : undefined);
}

function falseIfOffline(error: unknown): false {
  if (MosaikError.is(error, "group-offline")) return false;
  throw error;
}
