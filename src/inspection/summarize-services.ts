import type { NodeReport, RecentCallsReport, ServiceReport } from "./node-report-schema.ts";

/** A service, as the nodes that answered report it. */
export interface ServiceSummary {
  readonly name: string;
  /** Names of the nodes that serve it, and of those that have a client for it. */
  readonly servers: readonly string[];
  readonly callers: readonly string[];
  /**
   * Calls that its current servers have started, and those of them whose handler failed. A `Rejection` is not a
   * failure.
   */
  readonly calls: number;
  readonly failed: number;
  /** Calls of its current callers that ended with `no-reply`, `no-server` or `overloaded`. */
  readonly unanswered: number;
  /** Handlers that are running. */
  readonly inFlight: number;
  /** Calls that wait at their callers for a server. */
  readonly queued: number;
  /**
   * Calls per second in the last half minute, and those that failed or got no answer in time. Null if no node reports them.
   */
  readonly perSecond: number | null;
  readonly failedPerSecond: number | null;
  /**
   * The latency that its callers saw in that time, estimated from a histogram that ends at 10 seconds. Null without
   * calls.
   */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

type Reported = ServiceReport & { readonly by: string };

/** Merges the service reports of all nodes. */
export function summarizeServices(
  reports: readonly NodeReport[],
  nameOf: (id: string) => string,
): readonly ServiceSummary[] {
  const services = new Map<string, Reported[]>();
  for (const { id: by, services: reported = [] } of reports) {
    for (const service of reported) {
      const known = services.get(service.name) ?? [];
      services.set(service.name, known);
      known.push({ ...service, by });
    }
  }
  const namesOf = (all: readonly Reported[]): readonly string[] => all.map(({ by }) => nameOf(by)).sort();
  const sum = (all: readonly Reported[], field: "calls" | "failed" | "inFlight" | "queued"): number =>
    all.reduce((total, one) => total + one[field], 0);
  return [...services]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, all]) => {
      const servers = all.filter(({ role }) => role === "server");
      const callers = all.filter(({ role }) => role === "caller");
      const durations = callers.flatMap(({ recent }) => recent?.durations ?? []);
      return {
        name,
        servers: namesOf(servers),
        callers: namesOf(callers),
        calls: sum(servers, "calls"),
        failed: sum(servers, "failed"),
        unanswered: sum(callers, "failed"),
        inFlight: sum(servers, "inFlight"),
        queued: sum(callers, "queued"),
        perSecond: rateOf([servers, callers], "perSecond"),
        failedPerSecond: rateOf([servers, callers], "failedPerSecond"),
        p50Ms: quantileOf(durations, 0.5),
        p99Ms: quantileOf(durations, 0.99),
      };
    });
}

/**
 * The larger of the servers' and the callers' figure, because servers miss unanswered calls, and some callers may not
 * have reported.
 */
function rateOf(roles: readonly (readonly Reported[])[], field: "perSecond" | "failedPerSecond"): number | null {
  if (roles.flat().every(({ recent }) => recent === undefined)) return null;
  return Math.max(...roles.map((all) => all.reduce((total, { recent }) => total + (recent?.[field] ?? 0), 0)));
}

/** Interpolates within a bucket, as Prometheus does. */
function quantileOf(durations: RecentCallsReport["durations"], quantile: number): number | null {
  const buckets = new Map<number, { readonly toMs: number; readonly count: number }>();
  for (const { fromMs, toMs, count } of durations)
    buckets.set(fromMs, { toMs, count: count + (buckets.get(fromMs)?.count ?? 0) });
  let rank = quantile * durations.reduce((total, { count }) => total + count, 0);
  for (const [fromMs, { toMs, count }] of [...buckets].sort(([a], [b]) => a - b)) {
    if (count > 0 && rank <= count) return fromMs + ((toMs - fromMs) * rank) / count;
    rank -= count;
  }
  return null;
}
