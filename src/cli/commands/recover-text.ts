import type { RecoveryPlan, VoterReport } from "../../operate/index.ts";
import { shellOptions, shellWord } from "../shell-word.ts";
import { nameOf, silenceOf } from "./voter-text.ts";

/**
 * Formats the plan as text. Line breaks in text from nodes are escaped.
 *
 * @param dataDir - `--data-dir`, if it was given: the next command needs it, too
 */
export function planText(plan: RecoveryPlan, nowMs: number, dataDir: string | undefined): string {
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
