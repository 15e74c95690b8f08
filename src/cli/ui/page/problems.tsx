import { shellWord } from "../../../terminal/text/index.ts";
import { lengthOf } from "../../commands/status-text.ts";
import type { DashboardData, DiskMember } from "../dashboard-data.ts";
import { Command, Section, Sentence, Sign, useFirst } from "./parts.tsx";

const SHOWN = 12;
/** Groups that a problem shows commands for. */
const COMMANDS_MAX = 4;
const SHORT_ID_LENGTH = 10;
/** A complete `mosaik jobs` command in a message. Nodes do not know the options with which it finds their network. */
const JOBS_COMMAND = /`mosaik jobs \w+ ([\w./:@%+, -]|'[^'`]*'|\\')+(?=`)/g;

/** Lists problems with their duration and fix, in the same words as `mosaik status`. */
export function Problems(status: DashboardData) {
  const { problems, notes, atMs, networkOptions } = status;
  const [shown, more] = useFirst(problems, SHOWN);
  const [shownNotes, moreNotes] = useFirst(notes, SHOWN);
  if (problems.length + notes.length === 0) return null;
  return (
    <Section id="problems" title={problems.length > 0 ? "Problems" : "Notes"}>
      <ul>
        {shown.map((problem) => (
          <li key={`${problem.code} ${problem.message}`}>
            <Sign level={problem.level === "advisory" ? "degraded" : problem.level} />
            <div>
              <p>
                <Sentence text={problem.message.replace(JOBS_COMMAND, (command) => command + networkOptions)} />{" "}
                <span class="soft">
                  (for {lengthOf(atMs - problem.sinceMs)}) [{problem.code}]
                </span>
              </p>
              <Commands {...status} problem={problem} />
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
    </Section>
  );
}

interface CommandsProps extends Pick<DashboardData, "groups" | "networkOptions" | "diskMembers"> {
  readonly problem: DashboardData["problems"][number];
}

/** Builds commands only from quoted names and our own options, because a node's message cannot be trusted. */
function Commands({ problem, groups, networkOptions, diskMembers = [] }: CommandsProps) {
  const named = groups
    // No command accepts the short id of a group whose name is unknown.
    .filter(({ id, name }) => problem.groups.includes(name) && name !== id.slice(0, SHORT_ID_LENGTH))
    .flatMap(({ id, name }) => {
      const word = shellWord(name);
      const queue = problem.queue === undefined ? undefined : shellWord(`${name}/${problem.queue}`);
      const command = queue === undefined ? `status ${word}` : `jobs list ${queue}`;
      return word === undefined ? [] : [{ word, command, member: diskMembers.find(({ group }) => group === id) }];
    })
    .slice(0, COMMANDS_MAX);
  const isLost = problem.code === "no-quorum" && problem.level === "down" && named.length > 0;
  return (
    <>
      {named.map(({ word, command }) => (
        <Command key={word} text={`mosaik ${command}${networkOptions}`} />
      ))}
      {isLost && <p>If the missing nodes will never return, see what a recovery would lose:</p>}
      {isLost && named.map((one) => <Recovery key={one.word} {...one} networkOptions={networkOptions} />)}
    </>
  );
}

interface RecoveryProps extends Pick<DashboardData, "networkOptions"> {
  /** The group's name, quoted for a shell. */
  readonly word: string;
  /** Undefined for an in-memory group, which is recovered over the network. */
  readonly member: DiskMember | undefined;
}

function Recovery({ word, member, networkOptions }: RecoveryProps) {
  if (member === undefined) return <Command text={`mosaik recover ${word}${networkOptions}`} />;
  const path = shellWord(member.dataDir);
  return (
    <p>
      On the host of <b>{member.node}</b>, as the service's user{!path && ", with MOSAIK_DATA_DIR set"}:{" "}
      <Command text={`mosaik recover ${word}${path ? ` --data-dir ${path}` : ""}`} />
    </p>
  );
}
