import { allowUnhandled, isClosedOrAborted, MosaikError, type Wait } from "../../env/index.ts";
import type { MayStayUnhandled } from "../requests/index.ts";

/**
 * Tells which errors of a group a program may ignore, if it does not await a call (see `allowUnhandled`): those of a close or of its own abort, also with an unknown
 * outcome. An overload does not count, since it loses commands while the program goes on.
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
