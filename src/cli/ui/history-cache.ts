import { aheadMs, type GroupHistory, type ReceivedReport } from "../../inspection/index.ts";

export type Point = GroupHistory["points"][number];

/** The time that nodes remember. */
const KEPT_MS = 15 * 60_000;

/**
 * Caches the group history that nodes have reported, so that only new points are requested. Points are kept after a
 * node stops.
 *
 * It is bounded by the nodes of a survey, their groups, and the points of a quarter of an hour.
 */
export class HistoryCache {
  readonly #nodes = new Map<string, { sinceMs: number; readonly groups: Map<string, Point[]> }>();

  /** The time of the last point that this node reported, by its own clock. */
  sinceMs(node: string): number {
    return this.#nodes.get(node)?.sinceMs ?? 0;
  }

  /** Adds new points, converted to this host's clock, and drops old ones. */
  add(reports: readonly ReceivedReport[], nowMs: number): void {
    for (const report of reports) {
      const node = this.#nodes.get(report.id) ?? { sinceMs: 0, groups: new Map<string, Point[]>() };
      this.#nodes.set(report.id, node);
      const ahead = aheadMs(report);
      for (const { group, points } of report.history ?? []) {
        const known = node.groups.get(group) ?? [];
        node.groups.set(group, known);
        for (const point of points) known.push({ ...point, atMs: point.atMs + ahead });
        node.sinceMs = Math.max(node.sinceMs, points.at(-1)?.atMs ?? 0);
      }
    }
    for (const [id, { groups }] of this.#nodes) {
      for (const [group, points] of groups) {
        const left = points.filter(({ atMs }) => atMs >= nowMs - KEPT_MS);
        if (left.length === 0) groups.delete(group);
        else groups.set(group, left);
      }
      if (groups.size === 0) this.#nodes.delete(id);
    }
  }

  /** A group's points, per reporting node. */
  of(group: string): readonly (readonly Point[])[] {
    return [...this.#nodes.values()].flatMap(({ groups }) => {
      const points = groups.get(group);
      return points === undefined ? [] : [points];
    });
  }
}
