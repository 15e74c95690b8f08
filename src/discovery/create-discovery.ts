import { type Env, type Logger, type Options, type ProblemReporter, Problems } from "../env/index.ts";
import type { Identity, PeerId, UniqueId } from "../identity/index.ts";
import type { Endpoint } from "../transport/index.ts";
import type { NetworkGate, PeerVerdict } from "./admission/index.ts";
import { type LocalContent, LocalEntry, type PeerEntry, type Ticket } from "./catalog/index.ts";
import type { OpenRendezvous } from "./dialling/index.ts";
import { type Discovery, PublicDiscovery } from "./discovery.ts";
import { DiscoveryDriver } from "./driver.ts";
import type { DiscoveryCounters } from "./gossip/index.ts";
import {
  type AdmissionRule,
  type BootstrapFunction,
  checkAttributes,
  checkBootstrap,
  checkTags,
  checkTickets,
} from "./options/index.ts";
import { Directory, type PeerDirectory } from "./peer-directory.ts";
import { RoundTrips } from "./round-trips/index.ts";
import { type DiscoverySettings, makeSettings } from "./settings.ts";

/** The options of `createDiscovery`. `Network` derives them from the node's options. */
export interface DiscoveryOptions {
  readonly env: Env;
  readonly identity: Identity;
  /** Must not be listening yet, because discovery registers its protocols. */
  readonly endpoint: Endpoint;
  readonly network: UniqueId;
  /** The node's display name. Default: none. */
  readonly name?: string;
  /** `host:port`, `<peer-id>@host:port`, and functions that return such addresses. */
  readonly bootstrap: readonly (string | BootstrapFunction)[];
  /** Needed if `bootstrap` has `mdns` or `dht`. */
  readonly openRendezvous?: OpenRendezvous;
  /** Whether the system chooses the port that this node listens on. Default: no. */
  readonly hasRandomPort?: boolean;
  /** Whether this node announces itself as a relay. Default: no. */
  readonly isRelay?: boolean;
  readonly tags: readonly string[];
  readonly attributes: Readonly<Record<string, string | undefined>>;
  /** Default: none. */
  readonly tickets?: readonly Ticket[];
  /** Which peers may join the network. Default: any peer that has the secret. */
  readonly require?: AdmissionRule;
  /** The round-trip limit of the whole node. Default: `Infinity`. */
  readonly maxRttMs?: number | undefined;
  /** Whether each link has proved a secret. Default: no. */
  readonly hasSecret?: () => boolean;
  readonly logger: Logger;
  /** Default: problems appear in the log only. */
  readonly problems?: ProblemReporter;
  /**
   * When this run of the node started, by the wall clock. Default: now. Must increase with each restart under the same
   * key.
   */
  readonly startMs?: number;
  readonly settings?: Partial<DiscoverySettings>;
  /** Called with an error that indicates a bug in mosaik. Default: the error is logged. */
  readonly onFailure?: (cause: unknown) => void;
}

/** Discovery of one node, as its owner sees it. */
export interface DiscoveryService {
  /** Announces this node's addresses, and dials the bootstrap addresses. Must be called once the endpoint listens. */
  start(): void;
  /** The catalog for the layers above. */
  readonly directory: PeerDirectory;
  /** The catalog for users: `network.discovery`. */
  readonly discovery: Discovery;
  readonly counters: Readonly<DiscoveryCounters>;
  /** The number of open discovery links. */
  readonly neighbourCount: number;
  /** The largest difference between the clocks of this node and any neighbour. */
  readonly clockOffsetMs: number;
  /** True if some peer's clock seems to differ from ours. */
  isClockInDoubt(): boolean;
  /** The peers that have stopped responding, but are still in the directory. */
  unreachablePeers(): readonly PeerEntry[];
  /**
   * Whether the peer has left the directory because it stopped responding, rather than by departing or being rejected.
   */
  wasDroppedAsUnreachable(id: PeerId): boolean;
  /**
   * Replaces the tickets of this node in one signed update.
   *
   * @throws `bad-option`, `too-large`. The tickets are unchanged then.
   */
  changeTickets(tickets: readonly Ticket[]): void;
  readonly admission: NetworkGate;
  /** Resolves once the validators of `require` have their keys, or have failed to fetch them. */
  readonly prepared: Promise<void>;
  /**
   * Applies `network.update`, after the endpoint has its new secrets and addresses. All rules check all peers again.
   * Resolves when their validators have answered or timed out.
   */
  update(change: Options<Pick<DiscoveryOptions, "require" | "maxRttMs" | "bootstrap">>): Promise<void>;
  /** Announces the departure, closes all links, and cancels all waits. Resolves within a second. Idempotent. */
  close(): Promise<void>;
  /** The state as plain JSON, for debugging and tests. */
  inspect(): object;
}

/**
 * Creates discovery for one node. Nothing is dialled before `start`.
 *
 * @throws `bad-option`, `too-large`
 */
export function createDiscovery(options: DiscoveryOptions): DiscoveryService {
  const { env, identity, endpoint, network, logger } = options;
  const bootstrap = checkBootstrap(options.bootstrap);
  const content = contentOf(options);
  const startMs = options.startMs ?? env.clock.wallMs();
  const local = new LocalEntry({ identity, network, startMs, content });
  const onFailure = options.onFailure ?? ((cause: unknown) => logger.error({ cause }, "discovery failed"));
  const roundTrips = new RoundTrips({
    env,
    logger,
    endpoint,
    entries: () => driver.admission.entries(),
    entryOf: (id) => driver.admission.get(id),
    onMeasured: (entry) => directory.emit({ type: "changed", entry }),
    onFailure,
  });
  const directory = new Directory({ clock: env.clock, local, roundTrips, driver: () => driver });
  const driver: DiscoveryDriver = new DiscoveryDriver({
    env,
    logger,
    problems: options.problems ?? new Problems(env.clock, logger),
    endpoint,
    identity,
    network,
    local,
    bootstrap,
    openRendezvous: options.openRendezvous ?? noRendezvous,
    hasRandomPort: options.hasRandomPort,
    rule: options.require ?? {},
    hasSecret: options.hasSecret ?? (() => false),
    settings: makeSettings(options.settings),
    onChange: (change) => {
      roundTrips.onChange(change);
      driver.watches.onEntry(change.entry.id);
      directory.emit(change);
    },
    onSelfChange: () => {
      driver.watches.onEntry(identity.peerId);
      directory.reportSelf();
    },
    onFailure,
  });
  const discovery = new PublicDiscovery({ env: options.env, local, driver, directory });
  return {
    start: () => start(driver, roundTrips, options),
    directory,
    discovery,
    counters: driver.counters,
    get neighbourCount() {
      return driver.links.size;
    },
    get clockOffsetMs() {
      return driver.clockOffsetMs;
    },
    isClockInDoubt: () => driver.isClockInDoubt,
    unreachablePeers: () => driver.dialer.lostPeers().flatMap((id) => directory.get(id) ?? []),
    wasDroppedAsUnreachable: (id) => driver.catalog.record(id)?.state === "silenced",
    changeTickets: (tickets) => driver.changeLocal({ tickets: checkTickets(tickets) }),
    admission: driver.admission,
    prepared: driver.admission.prepared,
    update: (change) => update(driver, roundTrips, change),
    close: async () => {
      const closing = Promise.all([driver.close(), roundTrips.close()]);
      discovery.close();
      await closing;
    },
    inspect: () => inspect(driver, local, roundTrips),
  };
}

/** @throws `bad-option` */
function contentOf(options: DiscoveryOptions): Partial<LocalContent> {
  return {
    name: options.name ?? "",
    isRelay: options.isRelay === true,
    tags: checkTags(options.tags),
    attributes: checkAttributes(options.attributes),
    tickets: checkTickets(options.tickets),
  };
}

function noRendezvous(): never {
  throw new Error("`mdns` and `dht` need `openRendezvous`");
}

function start(driver: DiscoveryDriver, roundTrips: RoundTrips, { maxRttMs }: DiscoveryOptions): void {
  if (maxRttMs !== undefined) roundTrips.limit(maxRttMs);
  driver.start();
}

async function update(
  driver: DiscoveryDriver,
  roundTrips: RoundTrips,
  change: Parameters<DiscoveryService["update"]>[0],
): Promise<void> {
  if (change.maxRttMs !== undefined) roundTrips.limit(change.maxRttMs);
  if (change.bootstrap !== undefined) driver.bootstrap.replace(checkBootstrap(change.bootstrap));
  driver.checkOwnAddresses();
  driver.bootstrap.refresh();
  driver.retryRefused();
  await Promise.all([driver.admission.replace(change.require), driver.watches.reevaluate()]);
}

function inspect(driver: DiscoveryDriver, local: LocalEntry, roundTrips: RoundTrips): object {
  const { tickets, ...self } = local.entry;
  return {
    version: 1,
    self: { ...self, tickets: tickets.length },
    peers: driver.admission.entries().map(({ tickets, ...entry }) => ({
      ...entry,
      tickets: tickets.length,
      admission: admissionOf(driver.admission.verdictOf(entry.id)),
      rttMs: roundTrips.of(entry.id) ?? null,
    })),
    notAdmitted: driver.admission.hidden.map(({ id, name }) => ({ id, name, ...driver.admission.verdictOf(id) })),
    keyConflict: driver.keyConflict ?? null,
    tombstones: driver.catalog.tombstones,
    neighbours: driver.links.all().map((neighbour) => ({
      peer: neighbour.id,
      address: neighbour.link.remoteAddress,
      isInitiator: neighbour.link.isInitiator,
      pending: neighbour.pending.size,
      queuedBytes: neighbour.link.queuedBytes,
    })),
    bootstrap: driver.bootstrap.inspect(),
    dials: driver.dialer.inspect(),
    roundTrips: roundTrips.inspect(),
    counters: { ...driver.counters },
  };
}

function admissionOf(verdict: PeerVerdict | undefined): object | null {
  if (verdict?.type !== "admitted") return null;
  return { by: verdict.by, untilMs: Number.isFinite(verdict.untilMs) ? verdict.untilMs : null };
}
