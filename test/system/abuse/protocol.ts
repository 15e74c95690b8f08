/** Names that the victim's process and the attackers share. */
export const NETWORK = "abused";
export const GROUP = "counter";
export const MACHINE = "victim";
export const SECRET = "a secret that attackers do not know";
export const MEMBERS = 3;

/** A report of the victim. Times and failures are those since the previous report. Counts are totals. */
export interface Report {
  /** Commands that were acknowledged before `applied` was read. */
  readonly acknowledged: number;
  /** The value of the replicated counter, by a strong read. */
  readonly applied: number;
  /** Commands that were begun when `applied` had been read. */
  readonly begun: number;
  readonly failures: readonly string[];
  readonly terms: readonly number[];
  /** The leaders that the members know. There should be one. */
  readonly leaders: readonly string[];
  /** Resident memory after a garbage collection. */
  readonly rssBytes: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** Number of links of each member. */
  readonly connections: readonly number[];
}

export type VictimMessage =
  | { readonly type: "ready"; readonly ports: { readonly leader: number; readonly follower: number } }
  | { readonly type: "report"; readonly report: Report };
