import type { GroupSummary } from "../../../inspection/index.ts";
import { groupsWithProblems, votersText } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Count, type Level, Section, Sign, useFirst } from "./parts.tsx";

const SHOWN = 12;
/** Above this number, dots are harder to read than digits. */
const DOTS_MAX = 9;

export function Groups({ groups, problems }: DashboardData) {
  const troubled = groupsWithProblems(problems);
  const urgencyOf = ({ name, takesWrites, missing }: GroupSummary) =>
    takesWrites ? (missing.length > 0 || troubled.has(name) ? 1 : 2) : 0;
  const [shown, more] = useFirst(
    [...groups].sort((a, b) => urgencyOf(a) - urgencyOf(b) || byName(a, b)),
    SHOWN,
  );
  if (groups.length === 0) return null;
  return (
    <Section id="groups" title="Groups">
      <table>
        <thead>
          <tr>
            <th scope="col">Group</th>
            <th scope="col">Leader</th>
            <th scope="col">Voters</th>
            <th scope="col" class="number">
              Lag
            </th>
            <th scope="col" class="number">
              Writes/s
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map((group) => (
            <GroupRow key={group.id} group={group} hasProblem={troubled.has(group.name)} />
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}

function stateOf({ takesWrites, voters, votersConnected }: GroupSummary, hasProblem: boolean): [Level, string] {
  if (!takesWrites) return ["down", "cannot accept writes"];
  if (votersConnected < voters) return ["degraded", "is missing voters"];
  return hasProblem ? ["degraded", "has a problem"] : ["well", "is healthy"];
}

function GroupRow({ group, hasProblem }: { readonly group: GroupSummary; readonly hasProblem: boolean }) {
  const { name, takesWrites, cannotStore, leader, voters, votersConnected, lag, perSecond } = group;
  const [level, state] = stateOf(group, hasProblem);
  return (
    <tr>
      <th scope="row">
        <Sign level={level} /> {name} <span class="hidden">{state}</span>
      </th>
      <td data-label="Leader" class="whole">
        {leader ?? (takesWrites || cannotStore ? "–" : <b class="down">none</b>)}
      </td>
      <td data-label="Voters" class="whole">
        <span>
          <Dots here={votersConnected} all={voters} /> {votersText(group)}
        </span>
      </td>
      <td data-label="Lag" class="number">
        <Count of={lag} />
      </td>
      <td data-label="Writes/s" class="number">
        <Count of={perSecond} />
      </td>
    </tr>
  );
}

function Dots({ here, all }: { readonly here: number; readonly all: number }) {
  if (all > DOTS_MAX) return null;
  const dots = Array.from({ length: all }, (_, at) => <i key={at} class={at < here ? "votes" : "silent"} />);
  return <span aria-hidden="true">{dots}</span>;
}
