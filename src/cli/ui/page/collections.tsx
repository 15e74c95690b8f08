import type { CollectionsSummary } from "../../../inspection/index.ts";
import { sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Bar, byName, Count, LastKnown, Section, useFirst } from "./parts.tsx";

const SHOWN = 8;
/** Collections of one group. */
const LISTED = 6;
/** The usage above which a group is highlighted as nearly full. */
const FULL = 0.8;

/** The section shows what each group of collections holds, and how full it is. */
export function Collections({ groups }: DashboardData) {
  const used = groups.flatMap(({ id, name, isLastKnown, collections }) =>
    collections === null || collections.count === 0 ? [] : [{ id, name, isLastKnown, ...collections }],
  );
  const isFull = ({ bytes, bytesMax }: CollectionsSummary) => bytes >= bytesMax * FULL;
  const [shown, more] = useFirst(
    used.sort((a, b) => Number(isFull(b)) - Number(isFull(a)) || byName(a, b)),
    SHOWN,
  );
  if (used.length === 0) return null;
  return (
    <Section id="collections" title="Collections">
      <table>
        <thead>
          <tr>
            <th scope="col">Group</th>
            <th scope="col">Memory</th>
            <th scope="col">Entries</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((group) => (
            <tr key={group.id} class={group.isLastKnown && "stale"}>
              <th scope="row">
                {group.name}
                <LastKnown {...group} />
              </th>
              <td data-label="Memory" class="whole">
                <Bar
                  part={Math.min(1, group.bytes / group.bytesMax)}
                  isBad={isFull(group)}
                  text={`${sizeOf(group.bytes)} of ${sizeOf(group.bytesMax)}`}
                />
              </td>
              <td class="whole most">
                <Entries {...group} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}

/** The largest ones come first, in steps of twice the size. A finer order would move them with each status. */
function Entries({ name: group, count, listed }: CollectionsSummary & { readonly name: string }) {
  const size = ({ entries }: { readonly entries: number }) => Math.floor(Math.log2(entries + 1));
  const [shown, more] = useFirst(
    [...listed].sort((a, b) => size(b) - size(a) || byName(a, b)),
    LISTED,
    `of ${group}`,
  );
  return (
    <>
      <ul class="entries">
        {shown.map(({ name, kind, entries }) => (
          <li key={`${kind} ${name}`}>
            <b>{name}</b> <span class="soft">{kind}</span> <Count of={entries} />
          </li>
        ))}
      </ul>
      {more}
      {count > listed.length && (
        <p class="soft">
          <Count of={count - listed.length} /> smaller collections are not listed.
        </p>
      )}
    </>
  );
}
