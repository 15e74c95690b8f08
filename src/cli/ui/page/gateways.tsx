import { sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Count, LastKnown, namesOf, Section, useFirst } from "./parts.tsx";

const SHOWN = 8;
const COUNTS = [
  ["Requests", "requests"],
  ["Rejected", "rejected"],
  ["Repeats", "repeats"],
  ["Watches", "watches"],
] as const;

/** Shows the groups that serve clients over HTTP. */
export function Gateways({ groups }: DashboardData) {
  const served = groups.flatMap(({ id, name, isLastKnown, collections }) => {
    const { gateways, sessions } = collections ?? {};
    return gateways && sessions ? [{ id, name, isLastKnown, gateways, sessions }] : [];
  });
  const [shown, more] = useFirst(served.sort(byName), SHOWN);
  if (served.length === 0) return null;
  return (
    <Section id="gateways" title="Gateways">
      <table>
        <thead>
          <tr>
            <th scope="col">Group</th>
            <th scope="col">Nodes</th>
            {[...COUNTS.map(([label]) => label), "Sessions"].map((label) => (
              <th key={label} scope="col" class="number">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map(({ id, name, isLastKnown, gateways, sessions }) => (
            <tr key={id}>
              <th scope="row">{name}</th>
              <td data-label="Nodes" class="whole">
                {namesOf(gateways.map(({ node }) => node))}
              </td>
              {COUNTS.map(([label, field]) => (
                <td key={field} data-label={label} class="number">
                  <Count of={gateways.reduce((sum, one) => sum + one[field], 0)} />
                </td>
              ))}
              <td data-label="Sessions" class="number whole">
                <span>
                  <Count of={sessions.count} /> <span class="soft">({sizeOf(sessions.bytes)})</span>{" "}
                  {sessions.isFull && <b>full</b>}
                  <LastKnown isLastKnown={isLastKnown} />
                </span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
      <p class="soft">Requests and repeated writes are counted since each node started.</p>
    </Section>
  );
}
