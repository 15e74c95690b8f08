import { LIMITS } from "../../env/index.ts";
import { wrongUsage } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";
import { durationMs } from "../settings.ts";
import { TYPED_OPTION } from "../typed-json.ts";
import { changeJobs, clearJobs, retryFailedJobs, setPaused } from "./jobs-change.ts";
import { listJobs, listSchedules, showJob, stateIn } from "./jobs-read.ts";

const OPTIONS = {
  state: { type: "string", value: "NAME", help: "list, delete: only jobs in this state, such as done" },
  key: { type: "string", value: "KEY", help: "list: only jobs with this key" },
  "idempotency-key": { type: "string", value: "KEY", help: "list: only jobs with this name from emit, or this hash" },
  limit: { type: "string", value: "20", help: "rows to print (default: 20, or 5 per state unfiltered)" },
  offset: { type: "string", value: "N", help: "list, schedules: skip this many rows" },
  failed: { type: "boolean", help: "retry, delete: all failed (retry skips rejected jobs)" },
  reason: {
    type: "string",
    multiple: true,
    value: "NAME",
    help: "retry --failed: only with this reason; may be repeated",
  },
  "dry-run": { type: "boolean", help: "retry --failed: only print the counts by reason" },
  "older-than": { type: "string", value: "7d", help: "delete: minimum age; without --state, only ended jobs" },
  weak: { type: "boolean", help: "list, show, schedules: read even without a quorum" },
  typed: TYPED_OPTION,
} as const;
export type JobsOptions = typeof OPTIONS;

const ACTIONS: Readonly<Record<string, readonly (keyof JobsOptions)[]>> = {
  list: ["state", "key", "idempotency-key", "limit", "offset", "weak", "typed"],
  show: ["weak", "typed"],
  retry: ["failed", "reason", "dry-run"],
  cancel: [],
  delete: ["failed", "state", "older-than"],
  pause: [],
  resume: [],
  schedules: ["limit", "offset", "weak"],
  unschedule: [],
};

export const jobs = defineCommand({
  name: "jobs",
  parameters: "ACTION GROUP/QUEUE [ID]...",
  choices: Object.keys(ACTIONS),
  summary: "finds, retries, cancels or deletes jobs, or pauses a queue",
  details: `
ACTION is list, show, retry, cancel, delete, pause, resume, schedules or unschedule.
Exit codes: 1 a job was not found or not changed, 3 no member could answer, 4 the outcome is unknown.`,
  example: "mosaik jobs list shop/mail --state failed",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const [action = "", name = "", ...ids] = call.arguments;
    const allowed = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
    if (allowed === undefined)
      throw wrongUsage(
        "ACTION must be `list`, `show`, `retry`, `cancel`, `delete`, `pause`, `resume`, `schedules` or `unschedule`",
      );
    const given = (Object.keys(OPTIONS) as (keyof JobsOptions)[]).filter(
      (one) => (call.values[one] ?? false) !== false,
    );
    const stray = given.find((one) => !allowed.includes(one));
    if (stray !== undefined) throw wrongUsage(`\`mosaik jobs ${action}\` has no option \`--${stray}\``);
    const [, group, queue] = /^([^/]+)\/(.+)$/s.exec(name) ?? [];
    if (group === undefined || queue === undefined)
      throw wrongUsage("expected GROUP/QUEUE, such as `shop/mail`: `mosaik status` lists the queues");
    if (ids.includes("")) throw wrongUsage("an ID is empty");
    const max = LIMITS.collectionKeyBytesMax;
    const tooLong = ids.map((one) => Buffer.byteLength(one)).find((bytes) => bytes > max);
    if (tooLong !== undefined) throw wrongUsage(`an ID must be at most ${max} bytes, got ${tooLong}`);
    const [id] = ids;
    if (action === "list") {
      if (id !== undefined) throw wrongUsage("`list` takes no ID: use `mosaik jobs show` for one job");
      return listJobs(call, group, queue);
    }
    if (action === "schedules" || action === "pause" || action === "resume") {
      if (id !== undefined) throw wrongUsage(`\`${action}\` takes no ID, because it applies to the whole queue`);
      return action === "schedules" ? listSchedules(call, group, queue) : setPaused(call, action, name);
    }
    if (action === "show") {
      if (id === undefined || ids.length > 1) throw wrongUsage("`show` takes exactly one ID");
      return showJob(call, group, queue, id);
    }
    if (action === "delete") {
      const { failed, state = failed ? "failed" : undefined, "older-than": age } = call.values;
      if (failed && state !== "failed") throw wrongUsage("`--failed` means `--state failed`: pass only one of them");
      if ((id === undefined) === (state === undefined && age === undefined))
        throw wrongUsage("`delete` takes either IDs or `--failed`, `--state` or `--older-than`");
      const filter = { state: stateIn(state), olderThanMs: durationMs("older-than", age) };
      return id === undefined ? clearJobs(call, name, filter) : changeJobs(call, action, name, ids);
    }
    if (action === "retry") {
      const { failed, reason: reasons, "dry-run": isDryRun } = call.values;
      if (!failed && (reasons !== undefined || isDryRun))
        throw wrongUsage(`\`--${isDryRun ? "dry-run" : "reason"}\` requires \`--failed\`, instead of IDs`);
      if (failed === (id !== undefined)) throw wrongUsage("`retry` takes either IDs or `--failed`");
      if (failed) return retryFailedJobs(call, name, { reasons, isDryRun });
    }
    if (id === undefined) throw wrongUsage(`\`${action}\` takes at least one ID`);
    return changeJobs(call, action as "retry" | "cancel" | "unschedule", name, ids);
  },
});
