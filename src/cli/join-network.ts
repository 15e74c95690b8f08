import { diagnosisOf, LIMITS, realEnv, type Timer, tryWithin } from "../env/index.ts";
import type { Network, NetworkOptions } from "../index.ts";
import type { NodeSearch } from "../inspection/index.ts";
import { HOW_TO_REQUIRE, tagsOf, ticketSources, ticketValidators } from "../settings/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";
import { adviceIfRefused } from "./inspect-network.ts";
import { searchNodes, sourcesOf } from "./search-nodes.ts";
import type { Settings } from "./settings.ts";

const ADVICE = {
  "no-node": "start a node there, or check `--at` or MOSAIK_BOOTSTRAP",
  "different-network": "check `--network` or MOSAIK_NETWORK",
} as const;

/** Addresses that an error message names. */
const NAMED_MAX = 5;

interface JoinOptions {
  /** The address where this process listens. Default: a free port, on loopback if all bootstrap addresses are there. */
  readonly listen?: string | undefined;
  /**
   * False for a bootstrap node, which does not wait for peers. Only such a node announces itself through `mdns` or
   * `dht`.
   */
  readonly needsPeers?: boolean;
  /** True if the command joins no group. Default: the opposite of `needsPeers`. */
  readonly isBeacon?: boolean;
  readonly dataDir?: string | undefined;
  readonly storage?: NetworkOptions["storage"];
  readonly relay?: boolean | undefined;
  readonly punch?: boolean | undefined;
}

/**
 * Joins the network as a peer while `work` runs. Applications that count their peers will count this process too.
 *
 * @throws `CliFailure` with `EXIT.unreachable` if no node answers in time
 */
export async function asPeer<R>(
  { settings, signals, output }: Pick<CliCall, "settings" | "signals" | "output">,
  { listen, needsPeers = true, isBeacon = !needsPeers, dataDir, storage, relay, punch }: JoinOptions,
  work: (network: Network, admitsAnyone: boolean) => Promise<R>,
): Promise<R> {
  const bootstrap = needsPeers ? settings.requireBootstrap() : settings.bootstrap;
  const access = await accessOf(settings, { isBeacon });
  const { addresses } = await sourcesOf(settings);
  const search = needsPeers ? await searchNodes({ settings, output }) : undefined;
  // MOSAIK_ADVERTISE may name a service on this host, so short-lived commands ignore it, like MOSAIK_LISTEN.
  const advertise = needsPeers ? undefined : settings.advertiseFor(settings.listen);
  const { zone } = settings;
  // Such a command runs until it is stopped, so its warnings cannot wait for a failure.
  if (!needsPeers) printWarnings(settings, output);
  const { Network } = await import("../index.ts");
  let isLogging = !needsPeers;
  const warn = (_fields: object, message: string): void => {
    if (isLogging) output.note(`mosaik: ${message}`);
  };
  const network = await Network.create(settings.requireNetwork(), {
    ...access,
    listen: listen ?? (isLocal(bootstrap) ? "127.0.0.1:0" : undefined),
    advertise,
    bootstrap: search === undefined ? bootstrap : addresses,
    dataDir,
    storage,
    relay,
    punch,
    zone,
    formation: settings.parseFormation(),
    // MOSAIK_LISTEN may name the port of a service on this host, which will not release it.
    takeoverTimeoutMs: 0,
    ...(settings.hasLog ? {} : { logger: { ...console, debug() {}, info() {}, warn, error: warn } }),
  });
  try {
    if (needsPeers) await findPeer(network, { addresses, search }, settings, signals.asked, access.tickets.length > 0);
    // Before this point, problems are reported through the thrown error.
    isLogging = true;
    return await work(network, access.secret === undefined && access.require === undefined);
  } finally {
    await network.close();
  }
}

function printWarnings(settings: Settings, output: CliCall["output"]): void {
  for (const warning of settings.warnings) output.note(`mosaik: ${warning}`);
  settings.warnings.clear();
}

/**
 * The secret, tickets and admission rule of a command that joins as a peer. An admitted peer learns about all others
 * and forwards that to the peers it admits, so a command that is admitted by a ticket must not admit unauthenticated
 * peers.
 *
 * @throws `CliFailure`
 */
async function accessOf(settings: Settings, { isBeacon }: { readonly isBeacon: boolean }) {
  const { secret } = settings;
  const [tickets, validators] = [await ticketSources(settings), await ticketValidators(settings)];
  // With a secret, the ticket may be meant only for a group, except for a beacon, which joins none.
  if (tickets.length > 0 && validators.length === 0 && (secret === undefined || isBeacon)) {
    const danger = "this command would join with a ticket but admit peers that have none";
    throw wrongUsage(`${danger}. Configure the network's admission rule: ${HOW_TO_REQUIRE}`);
  }
  const require = validators.length === 0 ? undefined : { ticket: validators };
  return { secret, tickets, require, tags: tagsOf(settings) } satisfies NetworkOptions;
}

interface Sources {
  readonly addresses: readonly string[];
  readonly search: NodeSearch | undefined;
}

/**
 * Makes the network dial the nodes that the search finds, each by its id.
 *
 * @returns false once the search is over and its nodes have had `timeoutMs` to answer. It stays pending after `signal`
 * aborts
 */
function dialAnnounced(
  network: Network,
  { addresses, search }: Sources & { readonly search: NodeSearch },
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<false> {
  const announced = (): readonly string[] =>
    search.found.slice(0, LIMITS.bootstrapMax).map(({ id, address }) => `${id}@${address}`);
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined;
    let dialed = "";
    const onChange = (): void => {
      if (search.isOver) timer ??= realEnv().after(timeoutMs, () => resolve(false));
      const found = announced().join();
      if (found === dialed) return;
      dialed = found;
      // The node calls a new function immediately, and again whenever it has lost its peers.
      const lookUp = (): readonly string[] => {
        search.searchAgain();
        return announced();
      };
      network.update({ bootstrap: [...addresses, lookUp] }).catch(reject);
    };
    const endWatching = search.watch(onChange);
    signal.addEventListener("abort", () => {
      endWatching();
      timer?.cancel();
    });
    onChange();
  });
}

/** Waits until a node answers. Fails early if all of them reject this one. */
export async function findPeer(
  network: Network,
  { addresses, search }: Sources,
  { timeoutMs, secret }: Pick<Settings, "timeoutMs" | "secret">,
  asked: AbortSignal,
  hasTickets: boolean,
): Promise<void> {
  const isRefused = (): boolean => network.status().problems.some(({ code }) => code === "refused");
  const limit = { timeoutMs: search?.timeoutMs ?? timeoutMs, signal: asked };
  const waiting = new AbortController();
  const env = realEnv();
  const { NO_SECRET, repeatWhileBusy } = await import("../inspection/index.ts");
  const isFound = await tryWithin(env, limit, (signal) => {
    // The node's own retries back off, so they could miss a busy peer that answers in time.
    const dial = (address: string): Promise<unknown> =>
      repeatWhileBusy(env.clock, waiting.signal, () => network.discovery.dial(address, { signal }));
    const dials = Promise.allSettled(addresses.map(dial));
    const found = network.discovery.when.found({ signal }).then(() => true);
    const allFailed = dials.then((results) => results.every(({ status }) => status === "rejected"));
    const gaveUp =
      search === undefined
        ? allFailed.then((hasFailed) => (hasFailed && isRefused() ? false : found))
        : dialAnnounced(network, { addresses, search }, { timeoutMs, signal: waiting.signal });
    return Promise.race([found, gaveUp]);
  }).finally(() => waiting.abort());
  if (!isFound) {
    const { problems } = network.status();
    const [problem] = [...problems.filter(({ code }) => code === "refused"), ...problems];
    // The library's message suggests options that the CLI does not have.
    const diagnosis = problem && diagnosisOf(problem);
    if (diagnosis?.code === "not-admitted")
      throw new CliFailure(EXIT.unreachable, diagnosis.code, `${diagnosis.summary}. ${adviceIfRefused(hasTickets)}`);
    if (search !== undefined && problem?.code !== "refused")
      throw new CliFailure(EXIT.unreachable, "no-answer", nothingFoundText({ addresses, search }));
    if (diagnosis?.code === "different-secret" && secret === undefined)
      throw new CliFailure(EXIT.unreachable, "refused", `${diagnosis.summary} ${NO_SECRET}`);
    const reason =
      diagnosis === undefined || diagnosis.code === "different-secret"
        ? (problem?.message ?? `no node answered at ${addresses.join(", ")}: ${ADVICE["no-node"]}`)
        : `${diagnosis.summary}: ${ADVICE[diagnosis.code]}`;
    throw new CliFailure(EXIT.unreachable, problem?.code ?? "no-answer", reason);
  }
}

function nothingFoundText({ addresses, search }: Sources & { readonly search: NodeSearch }): string {
  const silent = [...new Set([...addresses, ...search.found.map(({ address }) => address)])];
  const more = silent.length > NAMED_MAX ? ` and ${silent.length - NAMED_MAX} more` : "";
  const advice = "check that a node runs there, its firewall and its `advertise`, or start a relay that all can reach";
  const unanswered = `no node answered at ${silent.slice(0, NAMED_MAX).join(", ")}${more}: ${advice}`;
  const empty = search.empty.map(({ source, message }) => `${source} ${message}`);
  return [...empty, ...(silent.length === 0 ? [] : [unanswered])].join("; ");
}

function addressesOf(bootstrap: string | undefined): readonly string[] {
  return (bootstrap ?? "").split(/[\s,]+/).filter(Boolean);
}

/** On a single host there is no reason to listen on all interfaces. */
function isLocal(bootstrap: string | undefined): boolean {
  const addresses = addressesOf(bootstrap);
  const isLoopback = (address: string): boolean => /^(.*@)?(127\.[\d.]+|localhost|\[::1\]):\d+$/i.test(address);
  return addresses.length > 0 && addresses.every(isLoopback);
}
