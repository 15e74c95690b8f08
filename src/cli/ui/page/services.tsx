import type { DashboardData } from "../dashboard-data.ts";
import { countOf, namesOf, useFirst } from "./parts.tsx";

const SHOWN = 12;
const COUNTS = [
  ["Total calls", "calls"],
  ["Total failed", "failed"],
  ["Unanswered", "unanswered"],
  ["In flight", "inFlight"],
  ["Queued", "queued"],
] as const;

/** The table of services. Those without a server come first. */
export function Services({ services }: DashboardData) {
  const sorted = [...services].sort((a, b) => Math.sign(a.servers.length) - Math.sign(b.servers.length));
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
            {COUNTS.map(([title]) => (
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
              <td data-label="Servers" class="whole">
                {namesOf(service.servers) || "none"}
              </td>
              <td data-label="Callers" class="whole">
                {namesOf(service.callers) || "none"}
              </td>
              {COUNTS.map(([title, field]) => (
                <td key={title} data-label={title} class="number">
                  {countOf(service[field])}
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
