import { list, number, object, text } from "./schema-builders.ts";

/**
 * Checks the answer on `TOPIC.timers`, which is a `TimerList`.
 *
 * @throws DecodeError
 */
export const readTimerList = object({
  position: number,
  timeMs: number,
  count: number,
  timers: list(object({ id: text, atMs: number })),
});
