import { realEnv } from "../../env/index.ts";
import type { RemovalPlan } from "../../operate/index.ts";
import { defineCommand, EXIT } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import { operateGroup } from "../operate-node.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { removalPlanText, removedText } from "./remove-text.ts";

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
