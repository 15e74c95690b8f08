import type { DashboardData } from "../dashboard-data.ts";
import type { PageState } from "./follow-updates.ts";
import { Command, Sentence, Sign } from "./parts.tsx";

/** The headline, which shows whether the network needs attention. */
export function Verdict({ clusterStatus, problem }: PageState) {
  // A stale picture does not reflect the current state.
  const level = problem !== undefined ? "unknown" : clusterStatus?.verdict;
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

function headlineOf({ clusterStatus, problem }: PageState): string {
  if (problem !== undefined) return clusterStatus === undefined ? "No data" : "This data is out of date";
  if (clusterStatus === undefined) return "Querying the nodes …";
  return clusterStatus.summary.replace(/^./, (first) => first.toUpperCase());
}

function Answers({ network, verdict, nodes }: DashboardData) {
  const count = nodes.filter(({ hasAnswered }) => hasAnswered).length;
  return (
    <p>
      <b>{network}</b>: {count} of {nodes.length} nodes answered
      {verdict === "unknown" && (
        <>
          . To find the cause, run: <Command text="mosaik doctor" />
        </>
      )}
    </p>
  );
}
