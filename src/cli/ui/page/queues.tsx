import { lengthOf, queuesOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, countOf, useFirst } from "./parts.tsx";

const SHOWN = 12;
const COUNTS = [
  ["Waiting", "waiting"],
  ["Delayed", "delayed"],
  ["Blocked", "blocked"],
  ["Running", "running"],
  ["Done", "done"],
  ["Failed", "failed"],
  ["Cancelled", "cancelled"],
] as const;

/** The table of job queues. Those whose jobs have no worker come first. */
export function Queues({ groups }: DashboardData) {
  const { queues, unlisted } = queuesOf(groups);
  const rows = queues.map((queue) => ({
    ...queue,
    isStuck: queue.workers === 0 && queue.counts.waiting + (queue.lag ?? 0) > 0 && !queue.isPaused,
  }));
  const [shown, more] = useFirst(
    rows.sort((a, b) => Number(b.isStuck) - Number(a.isStuck) || byName(a, b)),
    SHOWN,
  );
  if (rows.length === 0) return null;
  const hasLag = rows.some(({ lag }) => lag !== undefined);
  return (
    <section aria-labelledby="queues">
      <h2 id="queues">Queues</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Queue</th>
            {["Workers", "Oldest waiting", ...(hasLag ? ["Lag"] : []), ...COUNTS.map(([title]) => title)].map(
              (title) => (
                <th key={title} scope="col" class="number">
                  {title}
                </th>
              ),
            )}
          </tr>
        </thead>
        <tbody>
          {shown.map(({ name, counts, workers, isPaused, isStuck, oldestWaitingMs, lag }) => (
            <tr key={name}>
              <th scope="row">
                {name} {isPaused && <span class="soft">paused</span>}
              </th>
              <td data-label="Workers" class={isStuck ? "number degraded" : "number"}>
                {workers === 0 ? "none" : countOf(workers)}
              </td>
              <td data-label="Oldest waiting" class="number">
                {oldestWaitingMs === undefined ? "–" : lengthOf(oldestWaitingMs)}
              </td>
              {hasLag && (
                <td data-label="Lag" class="number">
                  {lag === undefined ? "–" : countOf(lag)}
                </td>
              )}
              {COUNTS.map(([title, state]) => (
                <td
                  key={title}
                  data-label={title}
                  class={state === "failed" && counts.failed > 0 ? "number down" : "number"}
                >
                  {countOf(counts[state])}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {more}
      {unlisted > 0 && <p class="soft">{countOf(unlisted)} smaller queues are not listed.</p>}
    </section>
  );
}
