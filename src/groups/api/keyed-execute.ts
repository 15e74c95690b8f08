import { allowUnhandled, assertOutsideRepeatableCallback, type Env, MosaikError } from "../../env/index.ts";
import { commandKeyOf, outcomeOfRepeat } from "../calls/keyed-calls.ts";
import { type MayStayUnhandled, resultOf, resultsForCaller } from "../calls/pending-call.ts";
import { isReasonLost } from "../calls/proposer-errors.ts";
import type { NotRun } from "../machine/kept-keys.ts";
import type { MachineRuntime } from "../machine/runtime.ts";
import type { Positioned } from "../machine/types.ts";
import { outboxQuery } from "../machine/with-outbox.ts";
import type { GroupMember } from "../member/group-member.ts";
import type { ClientCalls } from "./client-calls.ts";
import type { ExecuteOptions } from "./types.ts";

export interface KeyedParts {
  readonly env: Env;
  readonly name: string;
  readonly member: GroupMember;
  readonly runtime: MachineRuntime;
  readonly timeoutMs: number;
  readonly mayStayUnhandled: MayStayUnhandled;
  /** They must not count their calls, because one keyed call may take a command and a query. */
  readonly calls: ClientCalls;
}

const lookedUp = new WeakSet<object>();

/** True for a result that was read from the kept keys. Its position is that of the read, not of a command. */
export function isLookedUp(answer: object): boolean {
  return lookedUp.has(answer);
}

/**
 * `execute` with an `idempotencyKey`.
 *
 * @param isCounted - see `CallOutcomes`
 */
export function executeWithKey(
  parts: KeyedParts,
  command: unknown,
  options: ExecuteOptions,
  isCounted: boolean,
): Promise<Positioned<unknown>> {
  if (isCounted) assertOutsideRepeatableCallback();
  const answer = (isCounted ? countedCall : sendOrLookUp)(parts, command, options);
  return allowUnhandled(answer, options.signal, parts.mayStayUnhandled);
}

async function countedCall(parts: KeyedParts, command: unknown, options: ExecuteOptions): Promise<Positioned<unknown>> {
  const { outcomes } = parts.member.stats;
  const beginUs = parts.env.clock.monotonicUs();
  try {
    const answer = await sendOrLookUp(parts, command, options);
    outcomes.onSuccess(beginUs);
    return answer;
  } catch (error) {
    outcomes.onError(beginUs, error, options.signal);
    throw error;
  }
}

/** The log usually answers a repeat. If the command cannot be sent, or its result is lost, the key is looked up. */
async function sendOrLookUp(
  parts: KeyedParts,
  command: unknown,
  options: ExecuteOptions,
): Promise<Positioned<unknown>> {
  const { calls, env } = parts;
  const key = commandKeyOf(parts.runtime, command, options.idempotencyKey);
  const beginMs = env.clock.monotonicMs();
  try {
    return await calls.submit([command], options, resultOf, key);
  } catch (error) {
    // The first call may have come before the limit was reached, or met the schema and the builds of its time.
    const isRefused = MosaikError.is(error, "group-full", "schema-rejected", "bad-option", "command-unsupported");
    if (!isRefused && !isResultLost(error)) throw error;
    const { signal, timeoutMs = parts.timeoutMs } = options;
    const deadline = { signal, timeoutMs: Math.max(1, timeoutMs - (env.clock.monotonicMs() - beginMs)) };
    const query = outboxQuery(({ keys }) => keys?.outcomeFor(key, parts.member.timeMs)?.first);
    const { position, result } = await calls
      .query(query, { ...deadline, consistency: isRefused ? "strong" : "weak" })
      .catch((cause: unknown) => {
        // A caller would take the other refusals as final, and a snapshot records every repeat as rejected.
        // `command-unsupported` may have used up the deadline.
        const seemsFinal = isRefused ? !MosaikError.is(error, "command-unsupported") : isReasonLost(error);
        throw seemsFinal ? cause : error;
      });
    const first = result as NotRun["first"] | undefined;
    // A command that may have run must not be reported as `key-reused`.
    if (first === undefined || (first === null && (error as MosaikError).outcome !== "not-applied")) throw error;
    const outcomes = [outcomeOfRepeat({ first }, position)];
    const answer = {
      position,
      result: resultsForCaller({ session: 0, number: 0, lastName: "", position, outcomes }, [command])[0],
    };
    lookedUp.add(answer);
    return answer;
  }
}

/** This member has got past the command with a snapshot, which has its outcome only under the key. */
function isResultLost(error: unknown): boolean {
  if (MosaikError.is(error, "outcome-unknown")) return error.details.position !== undefined;
  return MosaikError.is(error, "result-unavailable") || isReasonLost(error);
}
