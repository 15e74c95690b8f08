import type { NodeSummary, RoleSummary } from "../../../inspection/index.ts";
import { addressText, lengthOf, sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, useFirst } from "./parts.tsx";

const SHOWN = 60;
/** With more groups than this, a node's roles are counted instead of shown in a column each. */
const COLUMNS_MAX = 4;

/** The table of nodes and their role in each group. */
export function Nodes({ nodes, groups, atMs }: DashboardData) {
  const [shown, more] = useFirst(
    [...nodes].sort((a, b) => Number(a.hasAnswered) - Number(b.hasAnswered) || byName(a, b)),
    SHOWN,
  );
  if (nodes.length === 0) return null;
  const columns = groups.length > COLUMNS_MAX ? undefined : groups;
  return (
    <section aria-labelledby="nodes">
      <h2 id="nodes">Nodes</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            {columns?.map(({ id, name }) => (
              <th scope="col" key={id}>
                {name}
              </th>
            )) ?? <th scope="col">Groups</th>}
            <th scope="col" class="number">
              Up
            </th>
            <th scope="col" class="number">
              Memory
            </th>
            <th scope="col" class="number">
              Disk free
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map((node) => (
            <tr key={node.id ?? node.address}>
              <th scope="row">
                {node.name} {node.address !== node.name && <span class="soft">{addressText(node)}</span>}
              </th>
              {columns?.map(({ id, name }) => {
                const role = node.groups.find((one) => one.id === id)?.role;
                return (
                  <td key={id} data-label={name} class={role === undefined ? "nothing" : ""}>
                    {role !== undefined && <Role role={role} />}
                  </td>
                );
              }) ?? (
                <td data-label="Groups">
                  <Roles {...node} />
                </td>
              )}
              <Life {...node} atMs={atMs} />
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </section>
  );
}

const ROLE_LABELS: Readonly<Record<RoleSummary, string>> = {
  silent: "unreachable",
  leads: "leader",
  votes: "voter",
  follows: "learner",
  member: "member",
};

function Role({ role, count }: { readonly role: RoleSummary; readonly count?: number }) {
  return (
    <span class={`role ${role}`}>
      <i class={role} /> {ROLE_LABELS[role]}
      {count !== undefined && ` in ${count}`}
    </span>
  );
}

const ROLES: readonly RoleSummary[] = ["silent", "leads", "votes", "follows", "member"];

function Roles({ groups }: NodeSummary) {
  const counts = ROLES.map((role) => ({ role, count: groups.filter((one) => one.role === role).length }));
  return (
    <span>
      {counts
        .filter(({ count }) => count > 0)
        .map((one) => (
          <Role key={one.role} {...one} />
        ))}
    </span>
  );
}

function Life({
  hasAnswered,
  heardMs,
  reason,
  upMs,
  memoryBytes,
  diskFreeBytes,
  atMs,
}: NodeSummary & { readonly atMs: number }) {
  if (!hasAnswered) {
    return (
      <td colSpan={3} class="reason">
        {heardMs === null ? reason : `unreachable for ${lengthOf(atMs - heardMs)}`}
      </td>
    );
  }
  return (
    <>
      <td data-label="Up" class="number">
        {lengthOf(upMs ?? 0)}
      </td>
      <td data-label="Memory" class="number">
        {sizeOf(memoryBytes)}
      </td>
      <td data-label="Disk free" class={`number ${diskFreeBytes === null ? "nothing" : ""}`}>
        {sizeOf(diskFreeBytes)}
      </td>
    </>
  );
}
