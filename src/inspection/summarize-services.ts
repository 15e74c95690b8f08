import type { NodeReport, ServiceReport } from "./node-report-schema.ts";

/** A service, as the nodes that answered report it. */
export interface ServiceSummary {
  readonly name: string;
  /** Names of the nodes that serve it, and of those that have a client for it. */
  readonly servers: readonly string[];
  readonly callers: readonly string[];
  /** Calls that its current servers have started, and those of them whose handler failed. A `Rejection` is not a failure. */
  readonly calls: number;
  readonly failed: number;
  /** Calls of its current callers that ended with `no-reply`, `no-server` or `overloaded`. */
  readonly unanswered: number;
  /** Handlers that are running. */
  readonly inFlight: number;
  /** Calls that wait at their callers for a server. */
  readonly queued: number;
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
      return {
        name,
        servers: namesOf(servers),
        callers: namesOf(callers),
        calls: sum(servers, "calls"),
        failed: sum(servers, "failed"),
        unanswered: sum(callers, "failed"),
        inFlight: sum(servers, "inFlight"),
        queued: sum(callers, "queued"),
      };
    });
}
