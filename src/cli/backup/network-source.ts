import type { BackupSource, ExceptedGroups, KnownGroups } from "../../backup/index.ts";
import { exceptFilterOf, ignoreClosed, warnOfClosedGroups } from "../../backup/index.ts";
import { LIMITS, realEnv } from "../../env/index.ts";
import type { BackupNode, ReadError } from "../../inspection/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { readFailureOf } from "../commands/get.ts";
import { inspectNetwork } from "../inspect-network.ts";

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
  except?: ExceptedGroups,
): Promise<T> {
  const { settings, signals, output } = call;
  const { BackupError, VisitError } = await import("../../inspection/index.ts");
  const survey = await inspectNetwork(call, GRACE_MS);
  let node: BackupNode | undefined;
  try {
    const timeoutMs = settings.hasTimeout ? settings.timeoutMs : LIMITS.operatorIdleMs;
    const listKnown = async (): Promise<KnownGroups> => ({
      network: settings.requireNetwork(),
      groups: (await survey.surveyor.poll()).reports.flatMap(({ groups }) => groups),
      unjoinedStores: node?.backup.unjoinedStores,
    });
    const choose = async (): Promise<BackupNode> => {
      const limits = { timeoutMs, signal: signals.asked };
      try {
        const isExcepted = exceptFilterOf(settings.requireNetwork(), except?.names ?? []);
        node = await survey.backup(group, settings.readGroupSecrets(), limits, isExcepted);
        return node;
      } finally {
        // A misspelled name may be why no node was found.
        if (!signals.asked.aborted) await except?.checkOnce(listKnown);
      }
    };
    node = await (settings.hasTimeout ? choose() : waitForAnyNode(choose, timeoutMs));
    const { backup, otherGroups, closedGroups } = node;
    warnOfClosedGroups(output, closedGroups);
    if (otherGroups.length > 0)
      output.note(`mosaik: other nodes have groups that need a separate backup: ${otherGroups.join(", ")}`);
    return await work({
      host: node.name,
      closedGroups,
      list: async () => ({
        network: settings.requireNetwork(),
        groups: backup.groups,
        unjoinedStores: backup.unjoinedStores,
        unjoinedNames: backup.unjoinedNames,
      }),
      controlOutbox: (name, request) => backup.controlOutbox(name, request),
      read: (name) => backup.read(name),
      readRevision: (name, intervalMs) => backup.readRevision(name, intervalMs),
      async complete(names, hasConflict) {
        for (const name of names) await backup.complete([name], hasConflict).catch(ignoreClosed);
      },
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

/**
 * Repeats `choose` while all nodes time out. One long survey would instead wait for every dead host, in each round of
 * `--every`.
 */
async function waitForAnyNode(choose: () => Promise<BackupNode>, timeoutMs: number): Promise<BackupNode> {
  const { repeatWhileBusy } = await import("../../inspection/index.ts");
  const env = realEnv();
  const retries = new AbortController();
  const timer = env.after(timeoutMs, () => retries.abort());
  const attempt = (): Promise<BackupNode> =>
    choose().catch((error: ReadError) => {
      if (error.failure !== "unreachable") retries.abort();
      throw error;
    });
  return repeatWhileBusy(env.clock, retries.signal, attempt).finally(() => timer.cancel());
}

function choiceFailureOf(error: unknown, group: string | undefined, adviceIfRefused: string): unknown {
  const { failure, message } = error as ReadError;
  if (failure === "not-read") return new CliFailure(EXIT.unreachable, failure, `cannot back up: ${message}`);
  if (failure !== "secret" || group !== undefined) return readFailureOf(error, group ?? message, true, adviceIfRefused);
  const fix = "set MOSAIK_GROUP_SECRETS_FILE to a file with the secret of each group on its own line";
  return new CliFailure(EXIT.unreachable, failure, `the secret of group ${message} is missing or wrong: ${fix}`);
}
