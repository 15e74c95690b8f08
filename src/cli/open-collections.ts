import { realEnv, tryWithin } from "../env/index.ts";
import type { Codec, CollectionGroup, Network } from "../index.ts";
import { ticketValidators } from "../settings/index.ts";
import { CliFailure, databaseFailure, EXIT } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";
import { inspectNetwork } from "./inspect-network.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 500;

/** Passes the stored bytes through. */
export const AS_IS: Codec<unknown> = {
  name: "bytes",
  encode: (bytes) => bytes as Uint8Array,
  decode: (bytes) => bytes,
};

/**
 * Joins a service's group of collections as an observer, which gets a copy of the whole group. The first argument names
 * the group, and after a slash the collection.
 *
 * @throws `CliFailure` with `EXIT.unreachable` if the group does not answer in time
 */
export async function openCollections(
  network: Network,
  call: Pick<CliCall, "arguments" | "settings" | "signals" | "output">,
): Promise<{ readonly group: CollectionGroup; readonly collection: string | undefined }> {
  const { settings, signals } = call;
  const [name = ""] = call.arguments;
  const slash = name.indexOf("/");
  const [groupName, collection] = slash < 0 ? [name, undefined] : [name.slice(0, slash), name.slice(slash + 1)];
  const { timeoutMs, groupSecret: secret } = settings;
  // An observer forwards the log to other observers, so it needs the group's admission rule.
  const ticket = await ticketValidators(settings, "MOSAIK_GROUP_REQUIRE");
  const require = ticket.length === 0 ? undefined : { ticket };
  // The voters' limit applies. With the default, this process would stop in a group that holds more.
  const maxBytes = Number.MAX_SAFE_INTEGER;
  const group = network.collections.join(groupName, { leadership: "observer", timeoutMs, secret, require, maxBytes });
  const limit = { timeoutMs, signal: signals.asked };
  const isOnline = await tryWithin(realEnv(), limit, (signal) => group.when.online({ signal }).then(() => true));
  if (!isOnline) {
    if (await isDatabase(call, groupName)) throw databaseFailure(groupName);
    const problem = network.status().problems.find((one) => one.group === groupName);
    const reason = problem?.message ?? `group \`${groupName}\` does not answer`;
    throw new CliFailure(EXIT.unreachable, problem?.code ?? "group-offline", reason);
  }
  return { group, collection };
}

/** Asked only after the group could not be joined, so that other commands do not pay for it. */
async function isDatabase(call: Pick<CliCall, "settings" | "signals" | "output">, group: string): Promise<boolean> {
  const { ReadError } = await import("../inspection/index.ts");
  const survey = await inspectNetwork(call, GRACE_MS);
  try {
    await survey.reader(group, call.settings.groupSecret).list(false, call.signals.asked);
    return false;
  } catch (error) {
    if (error instanceof ReadError) return error.failure === "database";
    throw error;
  } finally {
    await survey.close();
  }
}

/** What the group's members know about a collection, even an empty one. */
export interface CollectionUse {
  /** False only if the members could be queried, and none has opened it. */
  readonly mayBeUsed: boolean;
  readonly hasCodec: boolean;
  /** Of a queue: the longest that any member has defined. Undefined if none has opened it. */
  readonly keepDoneMs?: number | undefined;
}

/**
 * Asks the members how they have defined a collection. The first write decides the kind of an empty collection, so a
 * write of the wrong kind would make the service's own calls fail.
 *
 * @throws `CliFailure` if a member has opened it as a different kind
 */
export async function checkUse(
  call: Pick<CliCall, "settings" | "signals" | "output">,
  { group, collection, kind }: { readonly group: string; readonly collection: string; readonly kind: string },
): Promise<CollectionUse> {
  const { ReadError } = await import("../inspection/index.ts");
  const survey = await inspectNetwork(call, GRACE_MS);
  try {
    const reader = survey.reader(group, call.settings.groupSecret);
    const definitions = await reader.definitions(collection, call.signals.asked);
    const other = definitions.find((one) => (one?.kind ?? kind) !== kind)?.kind;
    if (other !== undefined) {
      const text = `the service has opened \`${collection}\` as kind \`${other}\`, but this command needs kind \`${kind}\``;
      const fix =
        other === "queue" ? "use `mosaik jobs`, or add jobs from code" : "use a different name, or write it from code";
      throw new CliFailure(EXIT.usage, "definition-conflict", `${text}: ${fix}`);
    }
    const retentions = definitions.flatMap((one) => one?.keepDoneMs ?? []);
    return {
      mayBeUsed: definitions.length === 0 || definitions.some((one) => one === undefined || one.kind !== undefined),
      hasCodec: definitions.some((one) => one?.hasCodec === true),
      keepDoneMs: retentions.length === 0 ? undefined : Math.max(...retentions),
    };
  } catch (error) {
    // Nodes with `inspection: false` still accept writes.
    if (error instanceof ReadError) return { mayBeUsed: true, hasCodec: false };
    throw error;
  } finally {
    await survey.close();
  }
}
