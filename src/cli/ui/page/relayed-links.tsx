import type { DashboardData } from "../dashboard-data.ts";
import { Section, useFirst } from "./parts.tsx";

const SHOWN = 12;

/** The table of nodes that are connected through a relay. */
export function RelayedLinks({ relayedLinks = [] }: DashboardData) {
  const [shown, more] = useFirst(relayedLinks, SHOWN);
  if (relayedLinks.length === 0) return null;
  return (
    <Section id="relayed-links" title="Relayed links">
      <table>
        <thead>
          <tr>
            <th scope="col">Nodes</th>
            <th scope="col">Relay</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ between, relay }) => (
            <tr key={JSON.stringify([between, relay])}>
              <th scope="row">{between.join(" ↔ ")}</th>
              <td data-label="Relay" class="whole">
                {relay}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}
