import { defineCommand } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import { TYPED_OPTION } from "../typed-json.ts";
import { changeJobs } from "./jobs-change.ts";
import { listJobs, showJob } from "./jobs-read.ts";

const OPTIONS = {
  state: { type: "string", value: "NAME", help: "list: only jobs in this state, such as failed" },
  limit: { type: "string", value: "20", help: "list: jobs per state (default without --state: 5)" },
  offset: { type: "string", value: "N", help: "list: skip this many jobs of the state" },
  failed: { type: "boolean", help: "retry: all failed jobs, instead of IDs" },
  weak: { type: "boolean", help: "list, show: read even without a quorum" },
  typed: TYPED_OPTION,
} as const;
export type JobsOptions = typeof OPTIONS;

const ACTIONS: Readonly<Record<string, readonly (keyof JobsOptions)[]>> = {
  list: ["state", "limit", "offset", "weak", "typed"],
  show: ["weak", "typed"],
  retry: ["failed"],
  cancel: [],
};

export const jobs = defineCommand({
  name: "jobs",
  parameters: "ACTION GROUP/QUEUE [ID]...",
  choices: Object.keys(ACTIONS),
  summary: "lists, shows, retries or cancels the jobs of a queue",
  details: `
\`list\` prints a queue's counts and jobs, and \`show\` one job with its failure. \`retry\`
restarts failed or cancelled jobs, and makes delayed ones due. \`cancel\` ends jobs, even
running ones. These two replicate the group while they run.

Exit codes: 1 a job was not found or not changed, 3 no member could answer, 4 a
change was sent but its outcome is unknown.`,
  example: "mosaik jobs list shop/mail --state failed",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const [action = "", name = "", ...ids] = call.arguments;
    const allowed = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
    if (allowed === undefined) throw wrongUsage("ACTION must be `list`, `show`, `retry` or `cancel`");
    const given = (Object.keys(OPTIONS) as (keyof JobsOptions)[]).filter(
      (one) => (call.values[one] ?? false) !== false,
    );
    const stray = given.find((one) => !allowed.includes(one));
    if (stray !== undefined) throw wrongUsage(`\`mosaik jobs ${action}\` has no option \`--${stray}\``);
    const [, group, queue] = /^([^/]+)\/(.+)$/s.exec(name) ?? [];
    if (group === undefined || queue === undefined)
      throw wrongUsage("expected GROUP/QUEUE, such as `shop/mail`: `mosaik status` lists the queues");
    if (ids.includes("")) throw wrongUsage("an ID is empty");
    const [id] = ids;
    if (action === "list") {
      if (id !== undefined) throw wrongUsage("`list` takes no ID: use `mosaik jobs show` for one job");
      return listJobs(call, group, queue);
    }
    if (action === "show") {
      if (id === undefined || ids.length > 1) throw wrongUsage("`show` takes exactly one ID");
      return showJob(call, group, queue, id);
    }
    if (action === "retry" && call.values.failed === (id !== undefined))
      throw wrongUsage("`retry` takes either IDs or `--failed`");
    if (action === "cancel" && id === undefined) throw wrongUsage("`cancel` takes at least one ID");
    return changeJobs(call, action as "retry" | "cancel", name, id === undefined ? undefined : ids);
  },
});
