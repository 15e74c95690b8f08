import { setTimeout as sleep } from "node:timers/promises";
import type { Picture, Survey } from "../../inspection/index.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure } from "../failure.ts";
import { type CommandSurvey, visitNetwork } from "../visit-network.ts";
import { statusText } from "./status-text.ts";

/** The timeout for the remaining nodes once one has answered. */
const PATIENCE_MS = 1_500;
const WATCH_EVERY_MS = 2_000;
/** An election takes about a second and should not raise an alarm, so the command retries a few times. */
export const ELECTION = { looks: 4, everyMs: 300 };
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
    const survey = await visitNetwork(call, PATIENCE_MS);
    try {
      return await look(call, survey);
    } finally {
      await survey.close();
    }
  },
});

async function look(
  { arguments: [group], values, settings, output, signals }: CliCall<typeof OPTIONS>,
  { surveyor, groupId, adviceIfRefused }: CommandSurvey,
): Promise<number> {
  const { pictureOf } = await import("../../inspection/index.ts");
  const only = group === undefined ? undefined : { id: groupId(group), name: group };
  for (let looks = 1; ; looks++) {
    const leftMs = looks > 1 && !values.watch ? surveyor.leftMs : undefined;
    const survey = await surveyor.look({ hasEvents: group !== undefined, leftMs });
    const mayRepeat = looks < ELECTION.looks && leftMs !== 0;
    const picture = withAdvice(pictureOf(survey, only), survey, adviceIfRefused);
    const text = statusText(settings.network, picture, survey.atMs);
    if (values.watch) {
      if (!output.isJson && process.stdout.isTTY) output.line(CLEAR_SCREEN);
      output.print(picture, text);
      await output.drained(signals.asked);
      await sleep(WATCH_EVERY_MS, undefined, { signal: signals.asked });
    } else if (mayRepeat && picture.groups.some(({ isElecting }) => isElecting)) {
      await sleep(ELECTION.everyMs, undefined, { signal: signals.asked });
    } else {
      const failure = failureOf(picture, group, isRefused(survey));
      if (failure !== undefined && !output.isJson) throw failure;
      const error = failure && { code: failure.code, message: failure.message };
      output.print({ ...picture, error }, text);
      return failure?.exitCode ?? exitCodeOf(picture, values["allow-degraded"]);
    }
  }
}

function isRefused({ unasked }: Survey): boolean {
  return unasked.some(({ failure }) => failure === "not-admitted");
}

/** Adds the advice to the notes, if a node does not admit this command. */
export function withAdvice(picture: Picture, survey: Survey, advice: string): Picture {
  return isRefused(survey) ? { ...picture, notes: [...picture.notes, advice] } : picture;
}

/** The reason why there is nothing to show. */
function failureOf(
  { verdict, nodes, groups, notes }: Picture,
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

function exitCodeOf({ verdict }: Picture, allowsDegraded: boolean): number {
  return verdict === "well" || (verdict === "degraded" && allowsDegraded) ? EXIT.done : EXIT.no;
}
