// Checks that the nodes report a problem when calls keep failing, and no symptom in the ordinary life of a service.
import { SYMPTOMS } from "../invariants/never-when-healthy.ts";
import type { Run } from "./run/run.ts";

const KEEPS_FAILING_MS = 60_000;
/** From the first failed call. */
const REPORTED_WITHIN_MS = 90_000;

const HEALTHY = /^\w+\/none(\/minutes)?$/;
/** A deploy, or a single failover. */
const ORDINARY = /^\w+\/(all\.rollingRestart|leader\.(crash|freeze|restart))(\/minutes)?$/;

/** Returns what is wrong with the problems that the nodes reported in a run of this cell. */
export function statusFindings(cell: string, { failing, problems }: Run): string[] {
  const reported = problems.filter(({ severity }) => severity !== "note");
  const unreported = failing
    .filter(({ fromMs, toMs }) => toMs - fromMs > KEEPS_FAILING_MS)
    .filter(({ fromMs }) => !reported.some((one) => one.toMs >= fromMs && one.fromMs <= fromMs + REPORTED_WITHIN_MS))
    .map(({ fromMs, toMs }) => `calls failed from ${fromMs} to ${toMs} ms, and no node reported a problem in time`);
  const needless = reported
    .filter(({ code }) => HEALTHY.test(cell) || (ORDINARY.test(cell) && SYMPTOMS.includes(code)))
    .map(({ code, nodes, fromMs }) => `${nodes.join(", ")} reported ${code} at ${fromMs} ms, which is a false alarm`);
  return [...unreported, ...needless];
}
