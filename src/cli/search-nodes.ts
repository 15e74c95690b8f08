import { isError } from "../env/index.ts";
import type { BootstrapSources, NodeSearch } from "../inspection/index.ts";
import { wrongUsage } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";
import type { Settings } from "./settings.ts";

/** A lookup in the public DHT passes many nodes that are gone, and takes much longer than a connection. */
export const DHT_TIMEOUT_MS = 30_000;

/** The search of the running command. A command that joins the network and also inspects it searches only once. */
const searches = new WeakMap<Settings, NodeSearch>();

/**
 * Splits `--at` into plain addresses and searches, and checks that the searches can work.
 *
 * @throws `CliFailure`, `bad-option`
 */
export async function sourcesOf({ bootstrap, secret }: Settings): Promise<BootstrapSources> {
  const { splitBootstrap } = await import("../inspection/index.ts");
  const { addresses, kinds } = splitBootstrap(bootstrap);
  if (kinds.includes("dht") && secret === undefined)
    throw wrongUsage("`dht` needs the network's secret: set MOSAIK_SECRET_FILE or MOSAIK_SECRET");
  return { addresses, kinds };
}

/**
 * Starts the read-only search of a command, which lasts until `endSearch`. Undefined if `--at` has neither `mdns` nor
 * `dht`.
 *
 * @throws `CliFailure`, `bad-option`
 */
export async function searchNodes({
  settings,
  output,
}: Pick<CliCall, "settings" | "output">): Promise<NodeSearch | undefined> {
  const network = settings.requireNetwork();
  const bootstrap = settings.requireBootstrap();
  const { secret } = settings;
  const { kinds } = await sourcesOf(settings);
  if (kinds.length === 0) return undefined;
  const { openSearch } = await import("../inspection/index.ts");
  const timeoutMs = kinds.includes("dht") && !settings.hasTimeout ? DHT_TIMEOUT_MS : settings.timeoutMs;
  const onBug = (cause: unknown): void =>
    output.note(`mosaik: the search for nodes failed because of a bug: ${isError(cause) ? cause.message : cause}`);
  const search = searches.get(settings) ?? openSearch({ network, secret, bootstrap, timeoutMs, onBug });
  searches.set(settings, search);
  return search;
}

export async function endSearch(settings: Settings): Promise<void> {
  await searches.get(settings)?.close();
}
