import { realEnv } from "../../env/index.ts";
import type { RecoveryPlan } from "../../operate/index.ts";
import { defineCommand, EXIT } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import { operateGroup } from "../operate-node.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { planText } from "./recover-text.ts";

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
