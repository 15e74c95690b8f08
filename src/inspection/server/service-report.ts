import type { ServiceFigures } from "../../services/index.ts";
import type { NodeReport, ServiceReport } from "../node-report.ts";

const SERVICES_MAX = 128;
/** The errors that no server counts. */
const UNANSWERED = ["no-reply", "no-server", "overloaded"];

/** The services of this node, once for each role that it has in them. */
export function reportServices(
  figuresOfEach: ReadonlyMap<string, ServiceFigures>,
): Pick<NodeReport, "services" | "serviceCount"> {
  const all: ServiceReport[] = [];
  for (const [name, figures] of figuresOfEach) {
    const { servers, clients, running, sent, waiting } = figures;
    if (servers.length > 0) {
      const { handled: calls, handledFailed: failed } = figures;
      all.push({ name, role: "server", calls, failed, inFlight: running, queued: 0 });
    }
    if (clients.length > 0) {
      const failed = UNANSWERED.reduce((total, code) => total + (figures.callErrors.get(code) ?? 0), 0);
      all.push({ name, role: "caller", calls: figures.calls, failed, inFlight: sent, queued: waiting });
    }
  }
  return { services: all.slice(0, SERVICES_MAX), serviceCount: all.length };
}
