import { resultOf } from "../calls/pending-call.ts";
import type { MemberOptions } from "../context/member-context.ts";
import { hasList, nameToAgreeOn, tagOf } from "../machine/listed-commands.ts";
import type { PendingTimer } from "../machine/timers.ts";
import type { GroupMember } from "../member/group-member.ts";
import type { TimerCommand } from "../timers/timer-picker.ts";
import { TimerSender } from "../timers/timer-sender.ts";
import { ClientCalls } from "./client-calls.ts";

const TIMEOUT_MS = 10_000;

/** Fires the timers of a state machine with `onTimer` whenever this member leads, until it closes. */
export function startTimerSender(member: GroupMember, options: MemberOptions): void {
  const { env, logger, name, runtime } = options;
  if (runtime.emits?.onTimer === undefined) return;
  const { onTimer } = runtime.emits;
  const awaited = { assertOpen: () => {}, mayStayUnhandled: () => false };
  const calls = new ClientCalls({ ...options, ...awaited, member, timeoutMs: TIMEOUT_MS });
  const execute = (command: object): Promise<unknown> => calls.submit([command], {}, resultOf);
  const commandOf = (timer: PendingTimer): TimerCommand => {
    const value = onTimer(timer.id);
    const agreedName = nameToAgreeOn(runtime, value);
    // A class's command that is a string may contain an id, so those count as one command.
    const tag = typeof value === "string" ? undefined : tagOf(value);
    return { timer, value, name: agreedName ?? tag ?? "" };
  };
  const lineOf = (command: string): string => (runtime.namesOnlyAdded !== true || hasList(runtime) ? command : "");
  new TimerSender({ env, logger, member, name, commandOf, lineOf, execute }).start();
}
