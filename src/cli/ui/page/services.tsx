import type { DashboardData } from "../dashboard-data.ts";
import { countOf, namesOf, useFirst } from "./parts.tsx";

const SHOWN = 12;

type Service = DashboardData["services"][number];

/** Each column's title and text, and whether its figure is a warning or an error. */
const COLUMNS: readonly (readonly [string, (service: Service) => string, ((service: Service) => string)?])[] = [
  ["Calls/s", ({ perSecond }) => decimalOf(perSecond)],
  ["Failed/s", ({ failedPerSecond }) => decimalOf(failedPerSecond), failureLevelOf],
  ["p50", ({ p50Ms }) => latencyOf(p50Ms)],
  ["p99", ({ p99Ms }) => latencyOf(p99Ms)],
  ["Total calls", ({ calls }) => countOf(calls)],
  ["Total failed", ({ failed }) => countOf(failed), ({ failed }) => (failed > 0 ? "degraded" : "")],
  ["Unanswered", ({ unanswered }) => countOf(unanswered), ({ unanswered }) => (unanswered > 0 ? "degraded" : "")],
  ["In flight", ({ inFlight }) => countOf(inFlight)],
  ["Queued", ({ queued }) => countOf(queued)],
];

/** The table of services. Those without a server come first, then those that fail. */
export function Services({ services }: DashboardData) {
  const rank = (service: Service): number =>
    service.servers.length === 0 ? 0 : failureLevelOf(service) === "down" ? 1 : 2;
  const sorted = [...services].sort((a, b) => rank(a) - rank(b));
  const [shown, more] = useFirst(sorted, SHOWN);
  if (services.length === 0) return null;
  return (
    <section aria-labelledby="services">
      <h2 id="services">Services</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Service</th>
            <th scope="col">Servers</th>
            <th scope="col">Callers</th>
            {COLUMNS.map(([title]) => (
              <th key={title} scope="col" class="number">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((service) => (
            <tr key={service.name}>
              <th scope="row">{service.name}</th>
              <td data-label="Servers" class={service.servers.length === 0 ? "whole down" : "whole"}>
                {namesOf(service.servers) || "none"}
              </td>
              <td data-label="Callers" class="whole">
                {namesOf(service.callers) || "none"}
              </td>
              {COLUMNS.map(([title, textOf, levelOf]) => (
                <td key={title} data-label={title} class={`number ${levelOf?.(service) ?? ""}`}>
                  {textOf(service)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </section>
  );
}

function failureLevelOf({ perSecond, failedPerSecond }: Service): string {
  if (!failedPerSecond) return "";
  return 2 * failedPerSecond >= (perSecond ?? 0) ? "down" : "degraded";
}

/** Small figures keep two digits, so that a rare failure does not show as 0. */
function decimalOf(value: number | null): string {
  if (value === null) return "–";
  return value < 10 ? String(Number(value.toPrecision(2))) : countOf(Math.round(value));
}

function latencyOf(ms: number | null): string {
  if (ms === null) return "–";
  return ms < 1_000 ? `${decimalOf(ms)}\u00a0ms` : `${decimalOf(ms / 1_000)}\u00a0s`;
}
