import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterStatus, Survey } from "../../inspection/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { readGroupSecrets } from "../group-secrets.ts";
import { type CommandSurvey, inspectNetwork } from "../inspect-network.ts";
import { statusText } from "./status-text.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 1_500;
const WATCH_EVERY_MS = 2_000;
/** An election takes about a second and should not raise an alarm, so the command retries a few times. */
export const ELECTION = { polls: 4, everyMs: 300 };
/** Also moves to the first line. */
const CLEAR_SCREEN = "\u001b[2J\u001b[H";

const OPTIONS = {
  watch: { type: "boolean", help: "refresh every 2 seconds" },
  "allow-degraded": { type: "boolean", help: "exit with 0 as long as all groups accept writes" },
} as const;

export const status = defineCommand({
  name: "status",
  parameters: "[GROUP]",
  summary: "shows a network's health, its problems and how to fix them",
  details: `
Queries every reachable node without joining the network. Exit codes: 0 healthy,
1 something needs attention, 3 no node could be queried.`,
  example: "mosaik status orders",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const survey = await inspectNetwork(call, GRACE_MS);
    try {
      return await check(call, survey);
    } finally {
      await survey.close();
    }
  },
});

async function check(
  { arguments: [group], values, settings, output, signals }: CliCall<typeof OPTIONS>,
  { surveyor, groupId, adviceIfRefused }: CommandSurvey,
): Promise<number> {
  const { clusterStatusOf } = await import("../../inspection/index.ts");
  const only = group === undefined ? undefined : { id: groupId(group), name: group };
  const groupSecrets = await readGroupSecrets({ settings, output });
  for (let checks = 1; ; checks++) {
    const leftMs = checks > 1 && !values.watch ? surveyor.leftMs : undefined;
    const survey = await surveyor.poll({ hasEvents: group !== undefined, groupSecrets, leftMs });
    const mayRepeat = checks < ELECTION.polls && leftMs !== 0;
    const clusterStatus = withAdvice(clusterStatusOf(survey, only), survey, adviceIfRefused);
    const text = statusText(settings.requireNetwork(), clusterStatus, survey.atMs);
    if (values.watch) {
      if (!output.isJson && process.stdout.isTTY) output.line(CLEAR_SCREEN);
      output.print(clusterStatus, text);
      await output.drained(signals.asked);
      await sleep(WATCH_EVERY_MS, undefined, { signal: signals.asked });
    } else if (mayRepeat && clusterStatus.groups.some(({ isElecting }) => isElecting)) {
      await sleep(ELECTION.everyMs, undefined, { signal: signals.asked });
    } else {
      const failure = failureOf(clusterStatus, group, isRefused(survey));
      if (failure !== undefined && !output.isJson) throw failure;
      const error = failure && { code: failure.code, message: failure.message };
      output.print({ ...clusterStatus, error }, text);
      return failure?.exitCode ?? exitCodeOf(clusterStatus, values["allow-degraded"]);
    }
  }
}

function isRefused({ unasked }: Survey): boolean {
  return unasked.some(({ failure }) => failure === "not-admitted");
}

/** Adds the advice to the notes, if a node does not admit this command. */
export function withAdvice(clusterStatus: ClusterStatus, survey: Survey, advice: string): ClusterStatus {
  return isRefused(survey) ? { ...clusterStatus, notes: [...clusterStatus.notes, advice] } : clusterStatus;
}

/** The reason why there is nothing to show. */
function failureOf(
  { verdict, nodes, groups, notes }: ClusterStatus,
  group: string | undefined,
  isNotAdmitted: boolean,
): CliFailure | undefined {
  if (verdict === "unknown") {
    const reasons = nodes.map(({ address, reason }) => `${address} ${reason}`).join("; ");
    const message = [`no node could be queried: ${reasons}`, ...notes].join(". ");
    return new CliFailure(EXIT.unreachable, isNotAdmitted ? "not-admitted" : "unreachable", message);
  }
  if (group === undefined || groups.length > 0) return undefined;
  return new CliFailure(EXIT.no, "no-group", `no node that answered is a member of group \`${group}\``);
}

function exitCodeOf({ verdict }: ClusterStatus, allowsDegraded: boolean): number {
  return verdict === "well" || (verdict === "degraded" && allowsDegraded) ? EXIT.done : EXIT.no;
}
