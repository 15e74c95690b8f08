import { type HistoryPoint, POINT_NUMBERS } from "./history-recorder.ts";
import { list, numbers, object, text } from "./schema-builders.ts";

/** A group's history on the wire: a flat array of numbers, because field names would dominate the response. */
export type ReportedHistory = ReturnType<typeof reportedHistory>;
const reportedHistory = object({ id: text, points: numbers });
const answer = object({ groups: list(reportedHistory) });

export interface GroupHistory {
  /** The id of the group. */
  readonly group: string;
  /** The oldest first, by the clock of the node. */
  readonly points: readonly HistoryPoint[];
}

export function flatPoints(points: readonly HistoryPoint[]): readonly number[] {
  return points.flatMap(({ atMs, position, calls, callsMs }) => [atMs, position, calls, callsMs]);
}

/**
 * Checks the history that came from a node.
 *
 * @throws DecodeError
 */
export function readHistory(document: unknown): readonly GroupHistory[] {
  return answer(document).groups.map(({ id, points: flat }) => {
    const points = Array.from({ length: Math.floor(flat.length / POINT_NUMBERS) }, (_, index): HistoryPoint => {
      const [atMs = 0, position = 0, calls = 0, callsMs = 0] = flat.slice(
        index * POINT_NUMBERS,
        (index + 1) * POINT_NUMBERS,
      );
      return { atMs, position, calls, callsMs };
    });
    return { group: id, points };
  });
}
