import { lengthOf, queuesOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Section } from "./parts.tsx";

/** The stalled queues, each with its oldest running job. */
export function StalledQueues({ groups }: DashboardData) {
  const stalls = queuesOf(groups).queues.flatMap(({ name, stall }) => (stall ? [{ name, ...stall }] : []));
  if (stalls.length === 0) return null;
  return (
    <Section id="stalled-queues" title="Stalled queues">
      <table>
        <thead>
          <tr>
            <th scope="col">Queue</th>
            <th scope="col" class="number">
              Stalled for
            </th>
            <th scope="col">Oldest running job</th>
            <th scope="col">Worker</th>
            <th scope="col" class="number">
              Running for
            </th>
          </tr>
        </thead>
        <tbody>
          {stalls.map(({ name, lengthMs, job }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td data-label="Stalled for" class="number degraded">
                {lengthOf(lengthMs)}
              </td>
              <td data-label="Oldest running job" class="whole">
                {job?.id ?? "none"}
              </td>
              <td data-label="Worker" class="whole">
                {job?.worker ?? "–"}
              </td>
              <td data-label="Running for" class="number">
                {job === undefined ? "–" : lengthOf(job.ageMs)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  );
}
