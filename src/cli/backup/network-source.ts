import { LIMITS } from "../../env/index.ts";
import type { BackupNode, ReadError } from "../../inspection/index.ts";
import { type CliCall, EXIT } from "../cli-command.ts";
import { CliFailure } from "../cli-failure.ts";
import { readFailureOf } from "../commands/get.ts";
import { inspectNetwork } from "../inspect-network.ts";
import type { BackupSource } from "./source.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 3_000;

/**
 * Runs `work` with a node that it finds over the network.
 *
 * @param group - undefined for all groups
 * @param except - the groups that the node need not have, and whose secrets are not needed
 * @throws `CliFailure`
 */
export async function withNetworkSource<T>(
  call: Pick<CliCall, "settings" | "signals" | "output">,
  group: string | undefined,
  work: (source: BackupSource) => Promise<T>,
  except: readonly string[] = [],
): Promise<T> {
  const { settings, signals, output } = call;
  const { BackupError, VisitError } = await import("../../inspection/index.ts");
  const survey = await inspectNetwork(call, GRACE_MS);
  let node: BackupNode | undefined;
  try {
    const timeoutMs = settings.hasTimeout ? settings.timeoutMs : LIMITS.operatorIdleMs;
    node = await survey.backup(group, settings.readGroupSecrets(), { timeoutMs, signal: signals.asked }, except);
    const { backup, otherGroups } = node;
    if (otherGroups.length > 0)
      output.note(`mosaik: other nodes have groups that need a separate backup: ${otherGroups.join(", ")}`);
    return await work({
      list: async () => ({ network: settings.requireNetwork(), groups: backup.groups }),
      controlOutbox: (name, request) => backup.controlOutbox(name, request),
      read: (name) => backup.read(name),
      readRevision: (name, intervalMs) => backup.readRevision(name, intervalMs),
      complete: (names) => backup.complete(names),
    });
  } catch (error) {
    if (node === undefined) throw choiceFailureOf(error, group, survey.adviceIfRefused);
    if (error instanceof BackupError) throw new CliFailure(EXIT.no, error.code, error.message);
    if (!(error instanceof VisitError)) throw error;
    throw new CliFailure(EXIT.no, error.failure, `the backup failed, because ${node.name} ${error.message}`);
  } finally {
    node?.backup.close();
    await survey.close();
  }
}

function choiceFailureOf(error: unknown, group: string | undefined, adviceIfRefused: string): unknown {
  const { failure, message } = error as ReadError;
  if (failure === "not-read") return new CliFailure(EXIT.unreachable, failure, `cannot back up: ${message}`);
  if (failure !== "secret" || group !== undefined) return readFailureOf(error, group ?? message, true, adviceIfRefused);
  const fix = "set MOSAIK_GROUP_SECRETS_FILE to a file with the secret of each group on its own line";
  return new CliFailure(EXIT.unreachable, failure, `the secret of group ${message} is missing or wrong: ${fix}`);
}
