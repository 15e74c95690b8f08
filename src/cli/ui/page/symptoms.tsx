import { callRowsOf, type GroupCalls, instabilityRowsOf } from "../../commands/symptom-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Section } from "./parts.tsx";

const COUNTS = ["Calls", "Failed"];

/** Each group's failed and slowest calls, failovers and reconnections, in the same words as `mosaik status`. */
export function Symptoms({ groups }: DashboardData) {
  return (
    <>
      <TextTable
        id="calls"
        title="Calls in the last minute"
        columns={["Calls", "Slowest", "Failed", "Errors"]}
        rows={callRowsOf(groups, failingFirst)}
      />
      <TextTable
        id="instability"
        title="Failovers and reconnections"
        columns={["Last 5 minutes"]}
        rows={instabilityRowsOf(groups)}
      />
    </>
  );
}

function failingFirst(a: GroupCalls, b: GroupCalls): number {
  return Math.sign(b.failed) - Math.sign(a.failed) || byName(a, b);
}

interface TextTableProps {
  readonly id: string;
  readonly title: string;
  /** The columns after the group's name. */
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

function TextTable({ id, title, columns, rows }: TextTableProps) {
  if (rows.length === 0) return null;
  return (
    <Section id={id} title={title}>
      <table>
        <thead>
          <tr>
            {["Group", ...columns].map((column) => (
              <th key={column} scope="col" class={COUNTS.includes(column) ? "number" : undefined}>
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([group, ...cells], row) => (
            <tr key={row}>
              <th scope="row">{group}</th>
              {columns.map((column, at) => (
                <td key={column} data-label={column} class={COUNTS.includes(column) ? "number" : "whole"}>
                  {cells[at] || "–"}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Section>
  );
}
