import { realEnv } from "../../env/index.ts";
import type { RecoveryPlan, VoterReport } from "../../operate/index.ts";
import { defineCommand, EXIT } from "../cli-command.ts";
import { wrongUsage } from "../cli-failure.ts";
import { operateGroup } from "../send-admin-task.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { shellOptions, shellWord } from "../shell-quoting.ts";
import { nameOf, silenceOf } from "./voter-text.ts";

export const recover = defineCommand({
  name: "recover",
  parameters: "GROUP",
  summary: "recovers a group that has permanently lost its quorum",
  details: `
By default it changes nothing, and shows which voters remain, whose log is newest
and what may be lost. To recover, run it with \`--accept-data-loss GROUP\` on exactly
one node, as the service's user.

Exit codes: 0 done, 1 rejected, 2 no terminal and no \`--accept-data-loss\`, 4 the
outcome is unknown: check again.`,
  example: "mosaik recover orders --data-dir data",
  usesNetwork: false,
  options: {
    "accept-data-loss": { type: "string", value: "GROUP", help: "recover, losing data that only dead voters had" },
    force: { type: "boolean", help: "even if no node answers; check that all are dead" },
    ...OPERATOR_OPTIONS,
  },
  async run(call) {
    const { values, output } = call;
    const [group = ""] = call.arguments;
    const accepted = values["accept-data-loss"];
    if (accepted !== undefined && accepted !== group) {
      throw wrongUsage("`--accept-data-loss` does not match GROUP: nothing was changed");
    }
    if (accepted === undefined) {
      const plan = (await operateGroup(call, { task: "plan-recovery", group })) as RecoveryPlan;
      output.print(plan, planText(plan, realEnv().clock.wallMs(), values["data-dir"]));
      if (process.stdin.isTTY) return plan.refusal === undefined ? EXIT.done : EXIT.no;
      // A script that omits the option must not mistake the plan for success.
      if (!output.isJson) output.note("mosaik: nothing was changed, because `--accept-data-loss` is missing");
      return EXIT.usage;
    }
    const request = { task: "recover", group, isForced: values.force } as const;
    const { position } = (await operateGroup(call, request)) as { readonly position?: number };
    const text = `${group} was recovered from this node, at position ${position}. Other nodes will rejoin automatically`;
    output.print({ group, position }, text);
    return EXIT.done;
  },
});

/**
 * Formats the plan as text. Line breaks in text from nodes are escaped.
 *
 * @param dataDir - `--data-dir`, if it was given: the next command needs it, too
 */
function planText(plan: RecoveryPlan, nowMs: number, dataDir: string | undefined): string {
  const { group, voters, votersNeeded, position, refusal } = plan;
  const here = voters.filter(({ isConnected }) => isConnected);
  const lost = voters.filter(({ isConnected }) => !isConnected).map(nameOf);
  const parts = [
    `${group}: ${here.length} of ${voters.length} voters ${here.length === 1 ? "is" : "are"} connected, ${votersNeeded} needed`,
    voterLines(voters, nowMs).join("\n"),
  ];
  if (refusal !== undefined) {
    const peers = refusal.peers.map((peer) => nameOf(voters.find(({ id }) => id === peer) ?? { id: peer, name: "" }));
    const those = peers.length === 0 ? "" : ` (${peers.join(", ")})`;
    return [...parts, `Recovery would be rejected on this node: ${refusal.message}${those}`].join("\n\n");
  }
  const names = lost.join(" and ");
  const word = shellWord(group) ?? "GROUP";
  return [
    ...parts,
    `If ${lost.join(" or ")} can be restarted with its data, do that instead: no data will be lost.`,
    [
      `Otherwise, the group can be recovered from this node, at position ${position} or later.`,
      `- Commands stored only on ${names} will be lost.`,
      "- Commands that failed with `outcome-unknown` may be applied.",
    ].join("\n"),
    `Nothing has been changed. To proceed, run: mosaik recover ${word} --accept-data-loss ${word}${shellOptions({ "data-dir": dataDir })}`,
  ].join("\n\n");
}

function voterLines(voters: readonly VoterReport[], nowMs: number): readonly string[] {
  const newest = voters
    .flatMap(({ last }) => (last === undefined ? [] : [last]))
    .sort((a, b) => b.term - a.term || b.index - a.index)[0];
  const width = Math.max(0, ...voters.map((voter) => nameOf(voter).length));
  return voters.map((voter) => {
    const { last, isThisNode } = voter;
    const name = nameOf(voter).padEnd(width);
    if (last === undefined) {
      return `  ${name}   ${silenceOf(voter, nowMs)}`;
    }
    const isNewest = last.term === newest?.term && last.index === newest.index;
    const log = `log ends at entry ${last.index} of Raft term ${last.term}${isNewest ? ", the newest available" : ""}`;
    return `  ${name}   ${log}${isThisNode ? " (this node)" : ""}`;
  });
}
