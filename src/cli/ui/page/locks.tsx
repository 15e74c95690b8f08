import type { GroupSummary } from "../../../inspection/index.ts";
import { lengthOf, locksOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Count, LastKnown, Section, useFirst } from "./parts.tsx";

const SHOWN = 8;

/** The section shows who holds which lock, and how many calls wait for it. */
export function Locks({ groups, atMs }: DashboardData) {
  const locks = locksOf(groups, atMs);
  const [shown, more] = useFirst(locks, SHOWN);
  const count = groups.reduce(
    (sum, { collections, database }) => sum + (collections?.lockCount ?? (database?.writerLock ? 1 : 0)),
    0,
  );
  // Where locks are taken for a moment, a section that came and went with them would move the page.
  if (count === 0 && !groups.some(hasLocks)) return null;
  return (
    <Section id="locks" title="Locks">
      {count === 0 && (
        <p class="soft">
          No locks are held.
          <LastKnown isLastKnown={groups.some((group) => hasLocks(group) && group.isLastKnown)} />
        </p>
      )}
      {shown.length > 0 && (
        <table>
          <thead>
            <tr>
              <th scope="col">Collection</th>
              <th scope="col">Key</th>
              <th scope="col">Group</th>
              <th scope="col">Held by</th>
              <th scope="col" class="number">
                Held for at least
              </th>
              <th scope="col" class="number">
                Waiting
              </th>
            </tr>
          </thead>
          <tbody>
            {shown.map(({ group, collection, key, token, holder, holders, sinceMs, waiting }) => (
              <tr key={`${group.id} ${token} ${collection}`} class={group.isLastKnown && "stale"}>
                <th scope="row">
                  {collection ?? "database"}
                  <LastKnown {...group} />
                </th>
                <td data-label="Key" class="whole">
                  {key ?? "–"}
                </td>
                <td data-label="Group" class="whole">
                  {group.name}
                </td>
                <td data-label="Held by" class="whole">
                  {holders > 1 ? `${holder} and ${holders - 1} more` : holder}
                </td>
                <td data-label="Held for at least" class="number">
                  {group.isLastKnown ? "–" : lengthOf(atMs - sinceMs)}
                </td>
                <td data-label="Waiting" class={`number ${waiting > 0 ? "degraded" : ""}`}>
                  <Count of={waiting} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {more}
      {count > locks.length && (
        <p class="soft">
          <Count of={count - locks.length} /> more locks are held but not listed.
        </p>
      )}
    </Section>
  );
}

function hasLocks({ collections }: GroupSummary): boolean {
  return collections?.listed.some(({ kind }) => kind === "locks") === true;
}
