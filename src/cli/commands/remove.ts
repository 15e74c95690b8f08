import { realEnv } from "../../env/index.ts";
import type { RemovalPlan, VoterReport } from "../../operate/index.ts";
import { EXIT, shellOptions, shellWord, wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { operateGroup } from "../send-admin-task.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { nameOf, silenceOf } from "./voter-text.ts";

export const remove = defineCommand({
  name: "remove",
  parameters: "GROUP NODE",
  summary: "removes a dead voter, so that the quorum gets smaller",
  details: `
Use it when a node will never return and no other node can replace it. If two of five
voters are dead, the group needs all three others; after removing both, it needs two.
By default it changes nothing, and shows the voters and the resulting quorum. To remove the voter, run it with
\`--yes GROUP\` on any member of the group, as the service's user. NODE is the
name, address or id of a voter.

Exit codes: 0 done, 1 rejected, 2 no terminal and no \`--yes\`, 4 timed out.`,
  example: "mosaik remove orders orders-0 --data-dir data",
  usesNetwork: false,
  options: {
    yes: { type: "string", value: "GROUP", help: "confirm the removal" },
    ...OPERATOR_OPTIONS,
  },
  async run(call) {
    const { values, output } = call;
    const [group = "", node = ""] = call.arguments;
    if (values.yes !== undefined && values.yes !== group) {
      throw wrongUsage("`--yes` does not match GROUP: nothing was changed");
    }
    if (values.yes === undefined) {
      const plan = (await operateGroup(call, { task: "plan-removal", group, node })) as RemovalPlan;
      output.print(plan, removalPlanText(plan, realEnv().clock.wallMs(), node, values["data-dir"]));
      if (process.stdin.isTTY) return plan.refusal === undefined ? EXIT.done : EXIT.no;
      // A script that omits the option must not mistake the plan for success.
      if (!output.isJson) output.note("mosaik: nothing was changed, because `--yes` is missing");
      return EXIT.usage;
    }
    const removed = (await operateGroup(call, { task: "remove", group, node })) as Omit<RemovalPlan, "refusal">;
    output.print(removed, removedText(removed));
    return EXIT.done;
  },
});

/**
 * Formats the plan as text. Line breaks in text from nodes are escaped.
 *
 * @param node - as it was typed
 * @param dataDir - `--data-dir`, if it was given: the next command needs it, too
 */
function removalPlanText(plan: RemovalPlan, nowMs: number, node: string, dataDir: string | undefined): string {
  const { group, voter, voters, refusal } = plan;
  const parts = [`${group}: ${countText(voters)}`, voterLines(voters, nowMs).join("\n")];
  if (refusal !== undefined) return [...parts, `The removal would be rejected: ${refusal}.`].join("\n\n");
  const [name, left] = [nameOf(voter), without(voters, [voter])];
  const silent = left.filter(({ isConnected }) => !isConnected);
  const lines = [`Without ${name}: ${countText(left)}.`];
  if (silent.length > 0) {
    const names = silent.map(nameOf).join(" and ");
    lines.push(`Without ${names} as well: ${countText(without(left, silent))}.`);
  }
  if (sparedOf(without(left, silent)) <= sparedOf(voters))
    lines.push(
      "This would not let the group tolerate more failures. A new node that joins replaces a dead voter automatically.",
    );
  const word = shellWord(group) ?? "GROUP";
  const command = `mosaik remove ${word} ${shellWord(node) ?? "NODE"} --yes ${word}${shellOptions({ "data-dir": dataDir })}`;
  return [
    ...parts,
    lines.join("\n"),
    `If ${name} can be restarted with its data, do that instead.`,
    `Nothing has been changed. To proceed, run: ${command}`,
  ].join("\n\n");
}

function removedText({ group, voter, voters }: Omit<RemovalPlan, "refusal">): string {
  const name = nameOf(voter);
  return [
    `${name} is no longer a voter of ${group}: ${countText(voters)}.`,
    `If it returns, it rejoins as a learner and can be promoted as usual.`,
  ].join("\n");
}

function countText(voters: readonly VoterReport[]): string {
  const here = voters.length - silentOf(voters);
  return `${here} of ${voters.length} voters ${here === 1 ? "is" : "are"} connected, ${majorityOf(voters)} needed`;
}

function voterLines(voters: readonly VoterReport[], nowMs: number): readonly string[] {
  const width = Math.max(...voters.map((voter) => nameOf(voter).length));
  return voters.map((voter) => {
    const { isConnected, isThisNode } = voter;
    const silence = silenceOf(voter, nowMs);
    return `  ${nameOf(voter).padEnd(width)}   ${isThisNode ? "this node" : isConnected ? "answers" : silence}`;
  });
}

/** How many connected voters can fail before the group loses its quorum. */
function sparedOf(voters: readonly VoterReport[]): number {
  return voters.length - silentOf(voters) - majorityOf(voters);
}

function silentOf(voters: readonly VoterReport[]): number {
  return voters.filter(({ isConnected }) => !isConnected).length;
}

function majorityOf(voters: readonly VoterReport[]): number {
  return Math.floor(voters.length / 2) + 1;
}

function without(voters: readonly VoterReport[], gone: readonly VoterReport[]): readonly VoterReport[] {
  return voters.filter(({ id }) => gone.every((one) => one.id !== id));
}
