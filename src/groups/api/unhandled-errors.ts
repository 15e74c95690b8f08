import { allowUnhandled, isClosedOrAborted, MosaikError, type Wait } from "../../env/index.ts";
import type { MayStayUnhandled } from "../calls/pending-call.ts";

/**
 * Decides which errors may go unhandled if the application does not await a call (see `allowUnhandled`): those caused
 * by a close or by its own abort, even with an unknown outcome. Overload is excluded, because it drops commands while
 * the application keeps running.
 */
export function mayStayUnhandledIn(group: { readonly state: string }): MayStayUnhandled {
  return (error, signal) => {
    if (isClosedOrAborted(error, signal)) return true;
    return (
      MosaikError.is(error, "outcome-unknown") && (group.state === "closed" || isClosedOrAborted(error.cause, signal))
    );
  };
}

export function allowUnhandledIn<T>(group: { readonly state: string }, call: Promise<T>, wait?: Wait): Promise<T> {
  return allowUnhandled(call, wait?.signal, mayStayUnhandledIn(group));
}
