import { copyText, databasesOf, freeSpaceText, sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Bar, Section, useFirst } from "./parts.tsx";

const SHOWN = 8;

/** The size of each SQLite database, its free disk space, and the progress of members that are copying it. */
export function Databases({ groups }: DashboardData) {
  const databases = databasesOf(groups).sort((a, b) => Math.sign(b.copies.length) - Math.sign(a.copies.length));
  const [shown, more] = useFirst(databases, SHOWN);
  if (databases.length === 0) return null;
  return (
    <Section id="databases" title="Databases">
      <table>
        <thead>
          <tr>
            <th scope="col">Group</th>
            <th scope="col" class="number">
              Size
            </th>
            <th scope="col">Least disk free</th>
            <th scope="col">Copying to</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ name, bytes, copies, fullestVolume }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td data-label="Size" class="number">
                {sizeOf(bytes)}
              </td>
              <td data-label="Least disk free" class="whole">
                {fullestVolume === undefined ? "–" : freeSpaceText(fullestVolume)}
              </td>
              <td data-label="Copying to" class="whole most">
                {copies.length === 0 && "–"}
                {copies.map((copy) => (
                  <div key={copy.node}>
                    <Bar part={copy.bytes / copy.totalBytes} isBad={false} text={copyText(copy)} />
                  </div>
                ))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}
