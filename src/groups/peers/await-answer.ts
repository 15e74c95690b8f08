import type { Scope, Timer } from "../../env/index.ts";
import type { MemberConnection } from "./member-connection.ts";

/** Upper bound of the wait, so that a peer cannot prolong it by trickling bytes. */
const FRAME_MS_MAX = 120_000;

export interface AnswerWaitOptions {
  readonly scope: Scope;
  readonly silentMs: number;
  readonly onSilence: () => void;
}

/**
 * Calls `onSilence` when the peer has sent nothing for `silentMs`. The caller cancels the timer when the answer
 * arrives. A partly received frame counts as activity, because on a slow link the answer is either that frame or queued
 * behind it.
 */
export function awaitAnswer({ link }: MemberConnection, { scope, silentMs, onSilence }: AnswerWaitOptions): Timer {
  let { receivedBytes } = link;
  let leftMs = FRAME_MS_MAX;
  const check = (): void => {
    leftMs -= silentMs;
    if (leftMs <= 0 || !link.isMidFrame || link.receivedBytes === receivedBytes) return onSilence();
    receivedBytes = link.receivedBytes;
    timer = scope.after(silentMs, check);
  };
  let timer = scope.after(silentMs, check);
  return { cancel: () => timer.cancel() };
}
