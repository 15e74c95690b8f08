import { realEnv, tryWithin } from "../env/index.ts";
import type { CollectionGroup, Network } from "../index.ts";
import { refuseWholeIssuer, ticketValidators } from "../settings/index.ts";
import { type CliCall, EXIT } from "./cli-command.ts";
import { CliFailure } from "./failure.ts";

/**
 * Joins a service's group of collections as an observer, which gets a copy of the whole group. The first argument names
 * the group, and after a slash the collection.
 *
 * @throws `CliFailure` with `EXIT.unreachable` if the group does not answer in time
 */
export async function openCollections(
  network: Network,
  { arguments: [name = ""], settings, signals }: Pick<CliCall, "arguments" | "settings" | "signals">,
): Promise<{ readonly group: CollectionGroup; readonly collection: string | undefined }> {
  const slash = name.indexOf("/");
  const [groupName, collection] = slash < 0 ? [name, undefined] : [name.slice(0, slash), name.slice(slash + 1)];
  const { timeoutMs, groupSecret: secret } = settings;
  // An observer forwards the log to other observers, so it needs the group's admission rule.
  refuseWholeIssuer(settings, "MOSAIK_GROUP_REQUIRE");
  const ticket = await ticketValidators(settings, "MOSAIK_GROUP_REQUIRE");
  const require = ticket.length === 0 ? undefined : { ticket };
  const group = network.collections.join(groupName, { leadership: "observer", timeoutMs, secret, require });
  const limit = { timeoutMs, signal: signals.asked };
  const isOnline = await tryWithin(realEnv(), limit, (signal) => group.when.online({ signal }).then(() => true));
  if (!isOnline) {
    const problem = network.status().problems.find((one) => one.group === groupName);
    const reason = problem?.message ?? `group \`${groupName}\` does not answer`;
    throw new CliFailure(EXIT.unreachable, problem?.code ?? "group-offline", reason);
  }
  return { group, collection };
}
