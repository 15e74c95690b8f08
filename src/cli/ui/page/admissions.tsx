import { admittedText, objectionTexts } from "../../commands/admission-text.ts";
import { endText } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Section, Sign, useFirst } from "./parts.tsx";

const SHOWN = 12;

/** The table of nodes, their tickets and expiry times. The texts quote tickets, so they are rendered without markup. */
export function Admissions({ admissions = [], atMs }: DashboardData) {
  const rows = admissions.map((one) => ({ ...one, admitted: admittedText(one), against: objectionTexts(one) }));
  const [shown, more] = useFirst(
    rows.sort((a, b) => Number(a.against.length === 0) - Number(b.against.length === 0) || byName(a, b)),
    SHOWN,
  );
  if (rows.length === 0) return null;
  return (
    <Section id="admissions" title="Admissions">
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            <th scope="col">Admitted by</th>
            <th scope="col" class="number">
              Expires
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ id, name, admitted, against, untilMs }) => (
            <tr key={id}>
              <th scope="row">{name}</th>
              <td class="whole">
                {admitted !== undefined && <p>{admitted}</p>}
                {against.map((text) => (
                  <p key={text} class="objection">
                    <Sign level="degraded" /> <span>{text}</span>
                  </p>
                ))}
              </td>
              <td data-label="Expires" class={`number ${untilMs === null ? "nothing" : ""}`}>
                {endText(untilMs, atMs)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}
