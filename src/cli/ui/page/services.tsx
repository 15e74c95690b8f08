import type { ComponentChildren } from "preact";
import { SERVICE_TOTALS } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Count, namesOf, Section, useFirst } from "./parts.tsx";
import { twoDigitsOf } from "./plot.ts";

const SHOWN = 12;

type Service = DashboardData["services"][number];

/** Each column's title and text, and whether its figure is a warning or an error. */
const COLUMNS: readonly (readonly [
  string,
  (service: Service) => ComponentChildren,
  ((service: Service) => string)?,
])[] = [
  ["Calls/s", ({ perSecond }) => decimalOf(perSecond)],
  ["Failed/s", ({ failedPerSecond }) => decimalOf(failedPerSecond), failureLevelOf],
  ["p50", ({ p50Ms }) => latencyOf(p50Ms)],
  ["p99", ({ p99Ms }) => latencyOf(p99Ms)],
  ["Total calls", ({ calls }) => <Count of={calls} />],
  ["Total failed", ({ failed }) => <Count of={failed} />, ({ failed }) => (failed > 0 ? "degraded" : "")],
  ["Unanswered", ({ unanswered }) => <Count of={unanswered} />, ({ unanswered }) => (unanswered > 0 ? "degraded" : "")],
  ["In flight", ({ inFlight }) => <Count of={inFlight} />],
  ["Queued", ({ queued }) => <Count of={queued} />],
];

/** The table of services. Those without a server come first, then those that fail. */
export function Services({ services }: DashboardData) {
  const rank = (service: Service): number =>
    service.servers.length === 0 ? 0 : failureLevelOf(service) === "down" ? 1 : 2;
  const sorted = [...services].sort((a, b) => rank(a) - rank(b));
  const [shown, more] = useFirst(sorted, SHOWN);
  if (services.length === 0) return null;
  return (
    <Section id="services" title="Services">
      <table>
        <thead>
          <tr>
            <th scope="col">Service</th>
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
              <th scope="row">
                {service.name}
                <div class={service.servers.length === 0 ? "down" : "soft"}>
                  servers: {namesOf(service.servers) || "none"}
                </div>
                <div class="soft">callers: {namesOf(service.callers) || "none"}</div>
              </th>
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
      <p class="soft">{SERVICE_TOTALS}</p>
    </Section>
  );
}

function failureLevelOf({ perSecond, failedPerSecond }: Service): string {
  if (!failedPerSecond) return "";
  return 2 * failedPerSecond >= (perSecond ?? 0) ? "down" : "degraded";
}

/** Small figures keep two digits, so that a rare failure does not show as 0. */
function decimalOf(value: number | null): ComponentChildren {
  return value !== null && value < 10 ? twoDigitsOf(value) : <Count of={value} />;
}

function latencyOf(ms: number | null): ComponentChildren {
  if (ms === null) return "–";
  return ms < 1_000 ? <>{decimalOf(ms)} ms</> : <>{decimalOf(ms / 1_000)} s</>;
}
