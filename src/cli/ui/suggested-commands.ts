import type { ClusterStatus, Survey } from "../../inspection/index.ts";
import { shellOptions } from "../../terminal/index.ts";
import type { DashboardData, DiskMember } from "./dashboard-data.ts";

/** One is enough, but that node may stop before the command runs. */
const ADDRESSES_MAX = 2;

/** How `mosaik ui` was told to find its network. */
export interface PolledNetwork {
  readonly network: string;
  readonly at: string;
}

/** What the commands on the page need to run in another shell. Secrets and tickets come from that shell's variables. */
export function commandPartsOf(
  { network, at }: PolledNetwork,
  { reports }: Survey,
  { groups, nodes }: ClusterStatus,
): Pick<DashboardData, "networkOptions" | "diskMembers"> {
  const addresses = reports.flatMap(({ answeredAt }) => answeredAt ?? []).sort();
  const diskMembers = groups
    .filter(({ takesWrites }) => !takesWrites)
    .flatMap(({ id: group }): readonly DiskMember[] => {
      const members = reports.flatMap(({ id, groups: views, dataDir }) => {
        const view = views.find((one) => one.id === group && one.state !== "closed");
        if (view === undefined || view.isInMemory || view.isObserver || dataDir === undefined) return [];
        const node = nodes.find((one) => one.id === id)?.name ?? id;
        return [{ node, dataDir, votes: view.voterIds?.includes(id) === true, position: view.position ?? 0 }];
      });
      const [best] = members.sort(
        (a, b) => Number(b.votes) - Number(a.votes) || b.position - a.position || (a.node < b.node ? -1 : 1),
      );
      return best === undefined ? [] : [{ group, node: best.node, dataDir: best.dataDir }];
    });
  return { networkOptions: shellOptions({ network, at: addresses.slice(0, ADDRESSES_MAX).join() || at }), diskMembers };
}
