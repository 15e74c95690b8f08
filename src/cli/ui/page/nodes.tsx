import type { MembershipSummary, NodeSummary } from "../../../inspection/index.ts";
import { addressText, lengthOf, membershipsByRole, roleLabel, sizeOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { byName, Section, useFirst } from "./parts.tsx";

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
    <Section id="nodes" title="Nodes">
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            {columns?.map(({ id, name }) => (
              <th scope="col" key={id} class="name">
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
            <th scope="col" class="number">
              Release
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map((node) => (
            <tr key={node.id ?? node.address}>
              <th scope="row">
                {node.name} {node.address !== node.name && <span class="soft">{addressText(node)}</span>}
                {node.zone !== undefined && <div class="soft">zone: {node.zone}</div>}
                <Tags {...node} />
              </th>
              {columns?.map(({ id, name }) => {
                const membership = node.groups.find((one) => one.id === id);
                return (
                  <td key={id} data-label={name} class={membership === undefined ? "nothing" : "membership"}>
                    {membership !== undefined && <Role {...membership} />}
                  </td>
                );
              }) ?? (
                <td data-label="Groups" class="whole">
                  <Roles {...node} />
                </td>
              )}
              <Life {...node} atMs={atMs} />
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}

function Tags({ tags = [] }: NodeSummary) {
  return tags.length === 0 ? null : <div class="soft">tags: {tags.join(", ")}</div>;
}

function Role({ count, ...membership }: MembershipSummary & { readonly count?: number }) {
  return (
    <span class={`role ${membership.role}`}>
      <i class={membership.role} /> {roleLabel(membership)}
      {count !== undefined && ` in ${count}`}
    </span>
  );
}

function Roles(node: NodeSummary) {
  return (
    <span class="roles">
      {membershipsByRole(node).map((same) => (
        <Role key={roleLabel(same[0])} {...same[0]} count={same.length} />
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
  software,
  atMs,
}: NodeSummary & { readonly atMs: number }) {
  if (!hasAnswered) {
    return (
      <td colSpan={4} class="reason">
        {heardMs === null ? (
          reason
        ) : (
          <>
            unreachable for <span class="number">{lengthOf(atMs - heardMs)}</span>
          </>
        )}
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
      <td data-label="Release" class="number">
        {software}
      </td>
    </>
  );
}
