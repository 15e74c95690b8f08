import type { PagePicture } from "../page-picture.ts";
import type { PageState } from "./feed.ts";
import { Command, Sentence, Sign } from "./parts.tsx";

/** The headline, which shows whether the network needs attention. */
export function Verdict({ picture, problem }: PageState) {
  // A stale picture does not reflect the current state.
  const level = problem !== undefined ? "unknown" : picture?.verdict;
  return (
    <section class={`verdict ${level ?? ""}`} aria-label="Network status">
      {level !== undefined && <Sign level={level} />}
      <div>
        <h1 aria-live="polite">{headlineOf({ picture, problem })}</h1>
        {problem !== undefined && (
          <p>
            <Sentence text={problem} />
          </p>
        )}
        {problem === undefined && picture !== undefined && <Answers {...picture} />}
      </div>
    </section>
  );
}

function headlineOf({ picture, problem }: PageState): string {
  if (problem !== undefined) return picture === undefined ? "No data" : "This data is out of date";
  if (picture === undefined) return "Querying the nodes …";
  return picture.summary.replace(/^./, (first) => first.toUpperCase());
}

function Answers({ network, verdict, nodes }: PagePicture) {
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
