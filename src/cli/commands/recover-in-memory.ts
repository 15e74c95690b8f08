import type { ChosenMember } from "../../inspection/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { inspectNetwork } from "../inspect-network.ts";
import { readFailureOf } from "./get.ts";

/** The timeout for the remaining nodes once one has answered. Any of them may have the newest log, or a leader. */
const GRACE_MS = 3_000;
const RECOVER_MS = 60_000;

type Call = Pick<CliCall, "settings" | "signals" | "output">;

/**
 * Finds the member of an in-memory group that should recover it, over the network.
 *
 * @param run - undefined for a dry run
 * @returns that member, and after a recovery the position that was kept
 * @throws `CliFailure`
 */
export async function recoverInMemory(
  call: Call,
  group: string,
  run: { readonly isForced: boolean } | undefined,
): Promise<ChosenMember & { readonly position?: number | undefined }> {
  const { settings, signals } = call;
  const survey = await inspectNetwork(call, GRACE_MS);
  try {
    const recovery = survey.recovery(group, settings.groupSecret);
    const member = await recovery.choose(signals.asked).catch((cause) => {
      if (cause?.failure !== "not-read") throw readFailureOf(cause, group, true, survey.adviceIfRefused);
      throw new CliFailure(EXIT.no, "recover-refused", `group \`${group}\` was not recovered: ${cause.message}`);
    });
    if (run === undefined) return member;
    if (member.plan.refusal !== undefined)
      throw new CliFailure(EXIT.no, "recover-refused", member.plan.refusal.message);
    const timeoutMs = settings.hasTimeout ? settings.timeoutMs : RECOVER_MS;
    const { position, error } = await recovery.run(member, { ...run, timeoutMs }, signals.asked);
    if (error === undefined) return { ...member, position };
    throw new CliFailure(error.outcome === "not-applied" ? EXIT.no : EXIT.unknown, error.code, error.message);
  } finally {
    await survey.close();
  }
}
