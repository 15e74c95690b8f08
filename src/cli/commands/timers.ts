import { LIMITS } from "../../env/index.ts";
import type { TimerList } from "../../index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { inspectNetwork } from "../inspect-network.ts";
import { readFailureOf } from "./get.ts";
import { lengthOf, table } from "./status-text.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 500;

const OPTIONS = {
  prefix: { type: "string", value: "TEXT", help: "only timers whose ID starts with this text" },
  limit: { type: "string", value: "20", help: `rows to print (default: 20; at most ${LIMITS.listedTimersMax})` },
  weak: { type: "boolean", help: "read one member's copy, even without a quorum" },
} as const;

export const timers = defineCommand({
  name: "timers",
  parameters: "GROUP",
  summary: "lists a state machine's timers, soonest first",
  details: `
Reads from a member of the group without joining it. Times are on the group's clock.
A timer stays listed as overdue while its command fails or is held back, and
\`mosaik status\` shows why. To cancel a timer, execute your application's own command.

Exit codes: 0 printed, even if no timer is set, 1 there is no such group, or it has
no \`onTimer\`, 3 no member could answer.`,
  example: "mosaik timers payments --prefix timeout/",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const [group = ""] = call.arguments;
    const { prefix = "", limit: text = "20", weak } = call.values;
    if (group === "") throw wrongUsage("GROUP is empty: `mosaik status` lists the groups");
    const bytes = Buffer.byteLength(prefix);
    if (bytes > LIMITS.nameBytesMax)
      throw wrongUsage(`\`--prefix\` must be at most ${LIMITS.nameBytesMax} bytes, got ${bytes}`);
    const limit = /^\d+$/.test(text) ? Number(text) : 0;
    if (limit < 1 || limit > LIMITS.listedTimersMax)
      throw wrongUsage(`\`--limit\` must be an integer from 1 to ${LIMITS.listedTimersMax}`);
    const survey = await inspectNetwork(call, GRACE_MS);
    try {
      const reader = survey.timerReader(group, call.settings.groupSecret);
      const answer = await reader.read({ prefix, limit, isCurrent: !weak }, call.signals.asked);
      if ("failure" in answer)
        throw new CliFailure(
          EXIT.no,
          answer.failure,
          `cannot list the timers of group \`${group}\`: ${answer.message}`,
        );
      printTimers(answer, prefix, call.output);
      return EXIT.done;
    } catch (error) {
      throw readFailureOf(error, group, weak, survey.adviceIfRefused);
    } finally {
      await survey.close();
    }
  },
});

function printTimers(list: TimerList, prefix: string, output: CliCall["output"]): void {
  const { timeMs, count, timers } = list;
  const rows = timers.map(({ id, atMs }) => [
    id,
    new Date(atMs).toJSON() ?? String(atMs),
    atMs > timeMs ? `in ${lengthOf(atMs - timeMs)}` : `overdue by ${lengthOf(timeMs - atMs)}`,
  ]);
  const left = count - timers.length;
  const none = prefix === "" ? "no timers" : "no timers with this prefix";
  output.print({ ...list, isTruncated: left > 0 }, rows.length === 0 ? none : table([["ID", "TIME", "DUE"], ...rows]));
  if (left === 0 || output.isJson) return;
  const orLimit = timers.length < LIMITS.listedTimersMax ? ", or raise `--limit`" : "";
  output.note(`${left} more ${left === 1 ? "timer" : "timers"}: narrow the list with \`--prefix\`${orLimit}`);
}
