import { lengthOf, queuesOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Count, LastKnown, Section, useFirst } from "./parts.tsx";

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
    <Section id="queues" title="Queues">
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
          {shown.map(({ name, counts, workers, isPaused, isStuck, oldestWaitingMs, lag, isLastKnown }) => (
            <tr key={name} class={isLastKnown && "stale"}>
              <th scope="row">
                {name} {isPaused && <span class="soft">paused</span>}
                <LastKnown isLastKnown={isLastKnown} />
              </th>
              <td data-label="Workers" class={isStuck ? "number degraded" : "number"}>
                {workers === 0 ? "none" : <Count of={workers} />}
              </td>
              <td data-label="Oldest waiting" class="number">
                {oldestWaitingMs === undefined ? "–" : lengthOf(oldestWaitingMs)}
              </td>
              {hasLag && (
                <td data-label="Lag" class="number">
                  <Count of={lag ?? null} />
                </td>
              )}
              {COUNTS.map(([title, state]) => (
                <td
                  key={title}
                  data-label={title}
                  class={state === "failed" && counts.failed > 0 ? "number down" : "number"}
                >
                  <Count of={counts[state]} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {more}
      {unlisted > 0 && (
        <p class="soft">
          <Count of={unlisted} /> smaller queues are not listed.
        </p>
      )}
    </Section>
  );
}
