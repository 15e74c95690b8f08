import { realEnv } from "../../env/index.ts";
import type { RecoveryPlan, VoterReport } from "../../operate/index.ts";
import { EXIT, shellOptions, shellWord, wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { operateGroup } from "../send-admin-task.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";
import { recoverInMemory } from "./recover-in-memory.ts";
import { nameOf, silenceOf } from "./voter-text.ts";

const NO_NODE =
  "no node specified: pass `--data-dir DIR` or set MOSAIK_DATA_DIR. For an in-memory group, pass `--at HOST:PORT` or set MOSAIK_BOOTSTRAP";

const CHECK_DATA_DIR = "Check `dataDir` or MOSAIK_DATA_DIR there, and that the volume is mounted, before you recover.";

export const recover = defineCommand({
  name: "recover",
  parameters: "GROUP",
  summary: "recovers a group that has permanently lost its quorum",
  details: `
By default it changes nothing, and shows which voters remain, whose log is newest
and what may be lost. To recover, add \`--accept-data-loss GROUP\`.

For a group on disk, run it with the data directory on exactly one node, as the
service's user. Without a data directory, it finds the members of an in-memory
group like \`mosaik status\`, and recovers on the one with the newest log.

Exit codes: 0 done, 1 rejected, 2 no terminal and no \`--accept-data-loss\`, 3 no
node could be reached, 4 the outcome is unknown: check again.`,
  example: "mosaik recover orders --data-dir data",
  usesNetwork: false,
  options: {
    "accept-data-loss": { type: "string", value: "GROUP", help: "recover, losing data that only dead voters had" },
    force: { type: "boolean", help: "even if no node answers; check that all are dead" },
    ...NETWORK_OPTIONS,
    ...OPERATOR_OPTIONS,
  },
  async run(call) {
    const { values, output, settings } = call;
    const [group = ""] = call.arguments;
    const accepted = values["accept-data-loss"];
    if (accepted !== undefined && accepted !== group) {
      throw wrongUsage("`--accept-data-loss` does not match GROUP: nothing was changed");
    }
    const isLocal = settings.prefersDataDir;
    if (!isLocal && settings.bootstrap === undefined) throw wrongUsage(NO_NODE);
    const run = accepted === undefined ? undefined : { isForced: values.force };
    const remote = isLocal ? undefined : await recoverInMemory(call, group, run);
    if (run === undefined) {
      const plan = remote?.plan ?? ((await operateGroup(call, { task: "plan-recovery", group })) as RecoveryPlan);
      const options = isLocal ? shellOptions({ "data-dir": values["data-dir"] }) : settings.networkOptions;
      output.print(plan, planText(plan, realEnv().clock.wallMs(), options, remote?.name));
      if (process.stdin.isTTY) return plan.refusal === undefined ? EXIT.done : EXIT.no;
      // A script that omits the option must not mistake the plan for success.
      if (!output.isJson) output.note("mosaik: nothing was changed, because `--accept-data-loss` is missing");
      return EXIT.usage;
    }
    const request = { task: "recover", group, ...run } as const;
    const { position } = remote ?? ((await operateGroup(call, request)) as { readonly position?: number });
    const text = `${group} was recovered from ${remote?.name ?? "this node"}, at position ${position}. Other nodes will rejoin automatically`;
    output.print({ group, position }, text);
    return EXIT.done;
  },
});

/**
 * Formats the plan as text. Line breaks in text from nodes are escaped.
 *
 * @param options - those that were given to reach the node: the next command needs them, too
 * @param remote - the name of the node, if it was reached over the network
 */
function planText(plan: RecoveryPlan, nowMs: number, options: string, remote: string | undefined): string {
  const { group, voters, votersNeeded, position, refusal } = plan;
  const node = remote ?? "this node";
  const here = voters.filter(({ isConnected }) => isConnected);
  const lost = voters.filter(({ isConnected }) => !isConnected).map(nameOf);
  const parts = [
    `${group}: ${here.length} of ${voters.length} voters ${here.length === 1 ? "is" : "are"} connected, ${votersNeeded} needed`,
    voterLines(remote === undefined ? voters : voters.map((voter) => ({ ...voter, isThisNode: false })), nowMs).join(
      "\n",
    ),
  ];
  const replaced = voters.filter(({ newNodeHas }) => newNodeHas !== undefined).map(nameOf);
  if (replaced.length > 0)
    parts.push(
      `${replaced.join(" and ")} most likely started with a wrong or empty data directory.\n${CHECK_DATA_DIR}`,
    );
  if (refusal !== undefined) {
    const peers = refusal.peers.map((peer) => nameOf(voters.find(({ id }) => id === peer) ?? { id: peer, name: "" }));
    const those = peers.length === 0 ? "" : ` (${peers.join(", ")})`;
    return [...parts, `Recovery would be rejected on ${node}: ${refusal.message}${those}`].join("\n\n");
  }
  const names = lost.join(" and ");
  const word = shellWord(group) ?? "GROUP";
  const instead = remote === undefined ? "can be restarted with its data, do that" : "still has its data, reconnect it";
  return [
    ...parts,
    `If ${lost.join(" or ")} ${instead} instead: no data will be lost.`,
    [
      `Otherwise, the group can be recovered from ${node}, at position ${position} or later.`,
      `- Commands stored only on ${names} will be lost.`,
      "- Commands that failed with `outcome-unknown` may be applied.",
    ].join("\n"),
    `Nothing has been changed. To proceed, run: mosaik recover ${word} --accept-data-loss ${word}${options}`,
  ].join("\n\n");
}

function voterLines(voters: readonly VoterReport[], nowMs: number): readonly string[] {
  const newest = voters
    .flatMap(({ last }) => (last === undefined ? [] : [last]))
    .sort((a, b) => b.term - a.term || b.index - a.index)[0];
  const width = Math.max(0, ...voters.map((voter) => nameOf(voter).length));
  return voters.map((voter) => {
    const { last, isThisNode, newNodeHas } = voter;
    const name = nameOf(voter).padEnd(width);
    if (last === undefined) {
      return `  ${name}   ${silenceOf(voter, nowMs)}${newNodeHas === undefined ? "" : `, and a new node has its ${newNodeHas}`}`;
    }
    const isNewest = last.term === newest?.term && last.index === newest.index;
    const log = `log ends at entry ${last.index} of Raft term ${last.term}${isNewest ? ", the newest available" : ""}`;
    return `  ${name}   ${log}${isThisNode ? " (this node)" : ""}`;
  });
}
