import { verdictText } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import type { PageState } from "./follow-updates.ts";
import { Command, type Level, Sentence, Sign } from "./parts.tsx";

/** The headline, which shows whether the network needs attention. */
export function Verdict({ clusterStatus, problem }: PageState) {
  // A stale status does not reflect the current state.
  const level = problem !== undefined ? "unknown" : clusterStatus && levelOf(clusterStatus);
  return (
    <section class={`verdict ${level ?? ""}`} aria-label="Network status">
      {level !== undefined && <Sign level={level} />}
      <div>
        <h1 aria-live="polite">{headlineOf({ clusterStatus, problem })}</h1>
        {problem !== undefined && (
          <p>
            <Sentence text={problem} />
          </p>
        )}
        {problem === undefined && clusterStatus !== undefined && <Answers {...clusterStatus} />}
      </div>
    </section>
  );
}

/** The headline is green only if there is no problem at all. If no node answers, all of them may be dead. */
function levelOf({ verdict, problems }: DashboardData): Level {
  if (verdict === "unknown") return "down";
  return verdict === "well" && problems.length > 0 ? "degraded" : verdict;
}

function headlineOf({ clusterStatus, problem }: PageState): string {
  if (problem !== undefined) return clusterStatus === undefined ? "No data" : "This data is out of date";
  if (clusterStatus === undefined) return "Querying the nodes …";
  return verdictText(clusterStatus).replace(/^./, (first) => first.toUpperCase());
}

function Answers({ network, networkOptions, verdict, nodes }: DashboardData) {
  const count = nodes.filter(({ hasAnswered }) => hasAnswered).length;
  return (
    <p>
      <b>{network}</b>: {count} of {nodes.length} nodes answered
      {verdict === "unknown" && (
        <>
          . To find the cause, run: <Command text={`mosaik doctor${networkOptions}`} />
        </>
      )}
    </p>
  );
}
