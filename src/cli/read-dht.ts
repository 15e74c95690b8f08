import { checkBootstrap, DISCOVERY_PROTOCOL, isRendezvous, type RendezvousItem } from "../discovery/index.ts";
import { orAborted, realEnv, silentLogger, tryWithin, withTimeout } from "../env/index.ts";
import { Identity, secretsOf, UniqueId } from "../identity/index.ts";
import { type ListedRecord, startSearch } from "../rendezvous/dht/index.ts";
import { keyOf, loadRealSearch, type SearchOptions } from "../rendezvous/index.ts";
import { wrongUsage } from "../terminal/index.ts";
import { provesIdAt, tlsTransport } from "../transport/index.ts";
import { DHT_TIMEOUT_MS } from "./search-nodes.ts";
import type { Settings } from "./settings.ts";

export interface DhtListing<Listed = ListedRecord> {
  readonly records: readonly Listed[];
  /** Why records may be missing. */
  readonly problem: string | undefined;
}

/**
 * Reads the records under each of the secrets, and dials their addresses.
 *
 * @throws `CliFailure`, `bad-option`, the reason of `signal`
 */
export async function readDht(
  settings: Settings,
  signal: AbortSignal,
): Promise<DhtListing<ListedRecord & { readonly answers: boolean }>> {
  const network = UniqueId.from(settings.requireNetwork());
  const item = routersOf(settings);
  const secrets = secretsOf(settings.secret);
  if (secrets.length === 0)
    throw wrongUsage("`dht` needs the network's secret: set MOSAIK_SECRET_FILE or MOSAIK_SECRET");
  const env = realEnv();
  const host = await loadRealSearch("dht");
  const transport = tlsTransport({ env, identity: Identity.fromSeed(env.random.bytes(32)), listen: "127.0.0.1:0" });
  const resolve: SearchOptions["resolve"] = (address, within) =>
    withTimeout(env, within, (either) => transport.resolve(address, either));
  const limit = { timeoutMs: settings.hasTimeout ? settings.timeoutMs : DHT_TIMEOUT_MS, signal };
  const answers = async ({ peer: id, addresses }: ListedRecord): Promise<boolean> => {
    const dial = { id, protocol: DISCOVERY_PROTOCOL, signal, onAnswer: () => {} };
    const proofs = addresses.map((address) => provesIdAt({ env, transport }, { ...dial, address }));
    return (await Promise.all(proofs)).includes(true);
  };
  try {
    const reads = secrets.map(async (secret) => {
      const key = await keyOf(host, network, secret.reveal());
      return readOnce({ env, network, item, key, resolve, datagrams: host.datagrams, owner: settings }, limit);
    });
    const listings = await Promise.all(reads);
    // During a rotation a node has a record under each secret. The youngest comes last, and so it stays.
    const all = listings.flatMap(({ records }) => records).sort((a, b) => b.ageMs - a.ageMs);
    const records = [...new Map(all.map((record) => [record.peer, record])).values()].sort((a, b) => a.slot - b.slot);
    return {
      records: await Promise.all(records.map(async (record) => ({ ...record, answers: await answers(record) }))),
      problem: listings.find(({ problem }) => problem !== undefined)?.problem,
    };
  } finally {
    await transport.close();
  }
}

/** A plain address after `--at` may be meant as a router, so it must not lead to the public ones. */
function routersOf(settings: Settings): RendezvousItem {
  const item = checkBootstrap(settings.bootstrap)
    .filter(isRendezvous)
    .find(({ kind }) => kind === "dht");
  if (item === undefined && settings.given("MOSAIK_BOOTSTRAP", "at")?.name === "`--at`")
    throw wrongUsage("`--at` names no DHT router: pass `--at dht:HOST:PORT`, or `--at dht` for the public routers");
  return item ?? { kind: "dht", text: "dht", routers: [], hasPublicRouters: true };
}

async function readOnce(
  options: Omit<SearchOptions, "logger" | "announcement" | "onChange" | "onBug">,
  limit: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<DhtListing> {
  let end = { resolve: (_isOver: true): void => {}, reject: (_cause: unknown): void => {} };
  const ended = new Promise<true>((resolve, reject) => {
    end = { resolve, reject };
  });
  const search = startSearch({
    ...options,
    logger: silentLogger,
    announcement: () => undefined,
    onChange: () => {
      if (search.isSettled || search.problem !== undefined) end.resolve(true);
    },
    onBug: (cause) => end.reject(cause),
  });
  try {
    const isOver = await tryWithin(options.env, limit, (signal) => orAborted(ended, signal));
    const late = `it did not answer within ${limit.timeoutMs / 1_000} s: check that this host can use UDP, or raise \`--timeout\``;
    return { records: search.records, problem: isOver ? search.problem : late };
  } finally {
    await search.close();
  }
}
