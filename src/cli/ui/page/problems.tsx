import { shellWord } from "../../../terminal/text/index.ts";
import { lengthOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Command, Sentence, Sign, useFirst } from "./parts.tsx";

const SHOWN = 12;
/** Groups that a problem shows commands for. */
const COMMANDS_MAX = 4;

/** Lists problems with their duration and fix, in the same words as `mosaik status`. */
export function Problems({ problems, notes, atMs, statusOptions }: DashboardData) {
  const [shown, more] = useFirst(problems, SHOWN);
  const [shownNotes, moreNotes] = useFirst(notes, SHOWN);
  if (problems.length + notes.length === 0) return null;
  return (
    <section aria-labelledby="problems">
      <h2 id="problems">{problems.length > 0 ? "Problems" : "Notes"}</h2>
      <ul>
        {shown.map(({ code, level, message, sinceMs, groups }) => (
          <li key={`${code} ${message}`}>
            <Sign level={level === "advisory" ? "degraded" : level} />
            <div>
              <p>
                <Sentence text={message} />{" "}
                <span class="soft">
                  (for {lengthOf(atMs - sinceMs)}) [{code}]
                </span>
              </p>
              <Commands
                // A lost group is usually known only by its id, which no command accepts.
                names={code === "group-lost" ? [] : groups.slice(0, COMMANDS_MAX)}
                statusOptions={statusOptions}
                isLost={code === "no-quorum" && level === "down"}
              />
            </div>
          </li>
        ))}
        {shownNotes.map((note) => (
          <li key={note} class="soft">
            <Sign level="note" />
            <p>
              <Sentence text={note} />
            </p>
          </li>
        ))}
      </ul>
      {more}
      {moreNotes}
    </section>
  );
}

interface CommandsProps {
  readonly names: readonly string[];
  readonly statusOptions: string;
  readonly isLost: boolean;
}

/**
 * Builds commands only from group names and our own options, because a command in a node's message cannot be trusted.
 */
function Commands({ names, statusOptions, isLost }: CommandsProps) {
  const words = names.flatMap((name) => shellWord(name) ?? []);
  return (
    <>
      {words.map((word) => (
        <Command key={word} text={`mosaik status ${word}${statusOptions}`} />
      ))}
      {isLost && words.length > 0 && (
        <p>
          If the missing nodes will never return, this command shows what would be lost. Run it on a member's host, with{" "}
          <code>--data-dir</code> or <code>MOSAIK_DATA_DIR</code> set to the service's data directory.{" "}
          {words.map((word) => (
            <Command key={word} text={`mosaik recover ${word}`} />
          ))}
        </p>
      )}
    </>
  );
}
