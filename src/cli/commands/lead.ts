import type { VoterReport } from "../../operate/index.ts";
import { EXIT } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { operateGroup } from "../send-admin-task.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";

export const lead = defineCommand({
  name: "lead",
  parameters: "GROUP [NODE]",
  summary: "transfers a group's leadership and prints the new leader",
  details: `
Run it as the service's user, on the host of any member of the group. NODE is the
name, address or id of a voter. Without NODE, the leader picks the voter with
the most up-to-date log.

Exit codes: 0 done, 1 rejected, 4 timed out waiting for the new leader.`,
  example: "mosaik lead orders orders-0 --data-dir data",
  usesNetwork: false,
  options: OPERATOR_OPTIONS,
  async run(call) {
    const [group = "", node] = call.arguments;
    const answer = (await operateGroup(call, { task: "lead", group, node })) as { readonly leader?: VoterReport };
    const { id = "", name = "", address = "", label } = answer.leader ?? {};
    call.output.print({ group, leader: { id, name, address } }, name === "" ? address || id : (label ?? name));
    return EXIT.done;
  },
});
