import { type Env, type Timer, whenAborted } from "../env/index.ts";
import { type InspectionLink, VisitError } from "./inspection-client.ts";

/**
 * The time allowed for a response to start. A member gives up after 2 s unless it waits for a change, and may throttle
 * the request first.
 */
export const ANSWER_MS = 3_000;
/** The pause before a read with a timeout asks the members again. */
export const AGAIN_MS = 200;

/**
 * Sends one request to a member, and closes the link if the answer is late or `signal` aborts.
 *
 * @param visit - undefined if the link has closed since the survey
 * @param send - calls `restartTimeout` to allow more time for the rest of an answer
 * @throws VisitError; the reason of `signal`; whatever `send` throws
 */
export async function askMember<Answer>(
  env: Env,
  visit: InspectionLink | undefined,
  timeoutMs: number,
  signal: AbortSignal,
  send: (visit: InspectionLink, restartTimeout: (ms: number) => void) => Promise<Answer>,
): Promise<Answer> {
  if (visit === undefined) throw new VisitError("silent", "does not answer any more");
  let isLate = false;
  let timer: Timer | undefined;
  const restartTimeout = (ms: number): void => {
    timer?.cancel();
    timer = env.after(ms, () => {
      isLate = true;
      visit.destroy();
    });
  };
  const endListening = whenAborted(signal, () => visit.destroy());
  restartTimeout(timeoutMs);
  try {
    return await send(visit, restartTimeout);
  } catch (error) {
    signal.throwIfAborted();
    throw isLate ? new VisitError("silent", "did not answer in time", error) : error;
  } finally {
    timer?.cancel();
    endListening();
  }
}
