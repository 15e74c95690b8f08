import { sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, countOf, namesOf, useFirst } from "./parts.tsx";

const SHOWN = 8;
const COUNTS = [
  ["Requests", "requests"],
  ["Rejected", "rejected"],
  ["Repeats", "repeats"],
  ["Watches", "watches"],
] as const;

/** Shows the groups that serve clients over HTTP. */
export function Gateways({ groups }: DashboardData) {
  const served = groups.flatMap(({ id, name, collections }) => {
    const { gateways, sessions } = collections ?? {};
    return gateways && sessions ? [{ id, name, gateways, sessions }] : [];
  });
  const [shown, more] = useFirst(served.sort(byName), SHOWN);
  if (served.length === 0) return null;
  return (
    <section aria-labelledby="gateways">
      <h2 id="gateways">Gateways</h2>
      <table>
        <thead>
          <tr>
            {["Group", "Nodes", ...COUNTS.map(([label]) => label), "Sessions"].map((label) => (
              <th key={label} scope="col">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map(({ id, name, gateways, sessions }) => (
            <tr key={id}>
              <th scope="row">{name}</th>
              <td data-label="Nodes">{namesOf(gateways.map(({ node }) => node))}</td>
              {COUNTS.map(([label, field]) => (
                <td key={field} data-label={label}>
                  {countOf(gateways.reduce((sum, one) => sum + one[field], 0))}
                </td>
              ))}
              <td data-label="Sessions">
                {countOf(sessions.count)} <span class="soft">({sizeOf(sessions.bytes)})</span>{" "}
                {sessions.isFull && <b>full</b>}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
      <p class="soft">Requests and repeated writes are counted since each node started.</p>
    </section>
  );
}
