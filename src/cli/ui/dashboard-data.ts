import type { ClusterStatus } from "../../inspection/index.ts";
import type { PageHistory } from "./history-chart-data.ts";

/** The dashboard's data, sent as one line of JSON per update. Empty lines are keep-alives. */
export interface DashboardData extends ClusterStatus {
  readonly network: string;
  /** `--network` and `--at` for a shell, each with a space before it. `--at` names nodes that answered, if any did. */
  readonly networkOptions: string;
  /** One for each group on disk that accepts no writes. */
  readonly diskMembers?: readonly DiskMember[];
  /** This host's wall clock when the nodes had answered. */
  readonly atMs: number;
  /** Undefined if no group has taken writes lately. */
  readonly history?: PageHistory | undefined;
}

/** The member on whose host a group can be recovered. */
export interface DiskMember {
  /** The group's id. */
  readonly group: string;
  readonly node: string;
  readonly dataDir: string;
}
