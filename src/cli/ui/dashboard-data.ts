import type { ClusterStatus } from "../../inspection/index.ts";
import type { PageHistory } from "./history-chart-data.ts";

/** The dashboard's data, sent as one line of JSON per update. Empty lines are keep-alives. */
export interface DashboardData extends ClusterStatus {
  readonly network: string;
  /** The options that `mosaik status` needs in a shell, each with a space before it. */
  readonly statusOptions: string;
  /** This host's wall clock when the nodes had answered. */
  readonly atMs: number;
  /** Undefined if no group has taken writes lately. */
  readonly history?: PageHistory | undefined;
}
