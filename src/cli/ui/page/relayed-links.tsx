import type { DashboardData } from "../dashboard-data.ts";
import { useFirst } from "./parts.tsx";

const SHOWN = 12;

/** The table of nodes that are connected through a relay. */
export function RelayedLinks({ relayedLinks = [] }: DashboardData) {
  const [shown, more] = useFirst(relayedLinks, SHOWN);
  if (relayedLinks.length === 0) return null;
  return (
    <section aria-labelledby="relayed-links">
      <h2 id="relayed-links">Relayed links</h2>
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
    </section>
  );
}
