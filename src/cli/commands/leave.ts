import type { LeavePlan } from "../../operate/index.ts";
import { EXIT, oneLine, shellOptions, shellWord, wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { operateGroup } from "../send-admin-task.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { nameOf } from "./voter-text.ts";

const NO_GROUPS = "This node is not a member of any group.";
const UNJOINED = "This command does not leave them, so keep the data directory, or join them first.";
const STOP = "Stop this process now, and keep it stopped, because it joins again when it restarts.";

export const leave = defineCommand({
  name: "leave",
  parameters: "",
  summary: "takes a running node out of all its groups, losing no data",
  details: `
Use it to go below three members, such as back to one process. The node stops its
workers, and gives up its votes and its copies. Stop it afterwards, because it joins again
when it restarts. The last voter of a group cannot leave. By default it changes nothing,
and shows the voters that would remain. Run it on the node's host, as the service's user.

Exit codes: 0 done or already left, 1 rejected, 2 no terminal and no \`--yes\`,
4 incomplete, so run it again.`,
  example: "mosaik leave --data-dir data",
  usesNetwork: false,
  options: {
    yes: { type: "string", value: "NETWORK", help: "confirm that the node leaves" },
    ...OPERATOR_OPTIONS,
  },
  async run(call) {
    const { values, output } = call;
    const plan = (await operateGroup(call, { task: "plan-leave", group: "" })) as LeavePlan;
    if (plan.unjoinedStores !== undefined && !output.isJson) {
      const { unjoinedStoresText } = await import("../../groups/index.ts");
      output.note(`mosaik: ${unjoinedStoresText(plan.unjoinedStores)}. ${UNJOINED}`);
    }
    if (values.yes === undefined) {
      output.print(plan, planText(plan, values["data-dir"]));
      if (process.stdin.isTTY) return isAllowed(plan) ? EXIT.done : EXIT.no;
      // A script that omits the option must not mistake the plan for success.
      if (!output.isJson) output.note("mosaik: nothing was changed, because `--yes` is missing");
      return EXIT.usage;
    }
    if (values.yes !== plan.network)
      throw wrongUsage(`\`--yes\` does not match this node's network, \`${plan.network}\`: nothing was changed`);
    const left = (await operateGroup(call, { task: "leave", group: "" })) as LeavePlan;
    output.print(left, `${groupsText(left, "left")}\n\n${STOP}`);
    return EXIT.done;
  },
});

function isAllowed({ groups }: LeavePlan): boolean {
  return groups.every(({ refusal }) => refusal === undefined);
}

function planText(plan: LeavePlan, dataDir: string | undefined): string {
  const text = groupsText(plan, "can leave");
  if (plan.groups.length === 0 || !isAllowed(plan)) return text;
  const command = `mosaik leave --yes ${shellWord(plan.network) ?? "NETWORK"}${shellOptions({ "data-dir": dataDir })}`;
  return `${text}\n\nNothing has been changed. To proceed, run: ${command}`;
}

function groupsText({ groups }: LeavePlan, state: string): string {
  const lines = groups.map(({ group, voters, refusal }) =>
    refusal === undefined
      ? `${oneLine(group)}: ${state}; remaining voters: ${voters.map(nameOf).join(", ")}`
      : oneLine(`${group}: cannot leave, because ${refusal}`),
  );
  return lines.join("\n") || NO_GROUPS;
}
