import { list, number, object, optional, text } from "./schema-builders.ts";

/** An event from a node's event log. A group with its own secret reports only the first fields. */
export type ReportedEvent = ReturnType<typeof reportedEvent>;
const reportedEvent = object({
  atMs: number,
  /** `began` and `over` are about a problem, `leader` is a new leader. */
  type: text,
  /** The id of the group concerned. */
  group: optional(text),
  /** The problem's code, and the key that distinguishes it from others, such as the id of a lost voter. */
  code: optional(text),
  key: optional(text),
  leader: optional(text),
  term: optional(number),
});
const answer = object({ events: list(reportedEvent) });

/**
 * Checks the events that came from a node.
 *
 * @throws DecodeError
 */
export function readEvents(document: unknown): readonly ReportedEvent[] {
  return answer(document).events;
}
