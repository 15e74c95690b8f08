import { backoffMs, type Env, type Logger, type ProblemReporter, type Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type Address, DialError, isLoopbackAddress, type PeerAddress } from "../../transport/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { type BootstrapOption, isRendezvous } from "../options/index.ts";
import { type AnswerView, absenceOf, settleMsAfter } from "./bootstrap-answers.ts";
import { BootstrapBackoff } from "./bootstrap-backoff.ts";
import { BootstrapChecks } from "./bootstrap-checks.ts";
import { BootstrapInquiries, type BootstrapInquiry } from "./bootstrap-inquiries.ts";
import {
  areSiblings,
  type BootstrapItem,
  type BootstrapSource,
  hostsOf,
  isOurselves,
  newItem,
  sourcesOf,
} from "./bootstrap-items.ts";
import { BootstrapProblems } from "./bootstrap-problems.ts";
import { BootstrapResolver } from "./bootstrap-resolver.ts";
import type { Resolve } from "./find-addresses.ts";
import type { OpenRendezvous } from "./rendezvous-types.ts";
import { isRefusedWith, UNDECIDED_RETRY_MS } from "./retry-after-rejection.ts";

/** A source stays urgent for this long after this node has lost its last bootstrap peer there. */
const RETURN_MS = 10 * 60_000;
/**
 * An address that led to this node itself is dialled again after this time. Behind a load balancer the next dial may
 * reach a different node.
 */
const SELF_RETRY_MS = { firstMs: 1_000, maxMs: 60_000 };
/** A peer that closes its link within `STEADY_MS` is dialled again after this time. */
const BROKEN_RETRY_MS = { firstMs: 1_000, maxMs: 5_000 };
/**
 * A link that lasts this long counts as a success. One that breaks earlier counts as a failure of its source and of its
 * peer.
 */
export const STEADY_MS = 10_000;
/** The number of addresses of one name that are dialled concurrently. The peers that answer first report the others. */
const DIALS_AT_ONCE_MAX = 8;

export interface BootstrapAddressesInit {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly bootstrap: readonly BootstrapOption[];
  readonly openRendezvous: OpenRendezvous;
  /** The system chose this node's port, so no `bootstrap` can name it. */
  readonly hasRandomPort?: boolean | undefined;
  readonly nowMs: () => number;
  /** Resolves a host name, as `Endpoint.resolve` does. */
  readonly resolve: Resolve;
  readonly dial: (address: PeerAddress) => Promise<Link>;
  /**
   * Adopts a new link, in the tick in which it came up.
   *
   * @param isCheck - the link only serves to find out which peer answers
   */
  readonly adopt: (link: Link, isCheck: boolean) => void;
  readonly isLinked: (id: PeerId) => boolean;
  /** Whether the peer is linked, or in the catalog. */
  readonly isKnown: (id: PeerId) => boolean;
  readonly hasEntry: (id: PeerId) => boolean;
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
  /** The peers of the catalog, by the addresses in their entries. */
  readonly peersByAddress: () => ReadonlyMap<Address, PeerId>;
  readonly hasNeighbours: () => boolean;
  readonly peerCount: () => number;
}

/**
 * Finds and dials the bootstrap addresses. A host name is looked up, and each address behind it is a separate source.
 *
 * A source is dialled immediately, and then with back-off until it has answered. It is dialled again when its peer has
 * left the catalog, or when this node has no neighbours. So the parts of a network that was split find each other
 * again.
 *
 * A source is dialling (`isDialling`), backing off (`timer`), or idle if neither is set. Only an inquiry dials a source
 * that is not idle, and the failure of a dial that it has replaced is ignored. `hasAnswered` never resets, whereas
 * `failures` resets with each answer.
 */
export class BootstrapAddresses {
  readonly #init: BootstrapAddressesInit;
  readonly #problems: BootstrapProblems;
  readonly #backoff: BootstrapBackoff;
  readonly #inquiries: BootstrapInquiries;
  readonly #resolver: BootstrapResolver;
  readonly #checks: BootstrapChecks;
  #all: readonly BootstrapItem[];
  /** When the first peer's catalog will have arrived, which takes fewer round trips than the dial did. */
  #joinedMs: number | undefined;
  /** Resolves when the searches of replaced items have ended. */
  #ended: Promise<unknown> = Promise.resolve();

  constructor(init: BootstrapAddressesInit) {
    this.#init = init;
    this.#all = init.bootstrap.map(newItem);
    const shared = { ...init, items: () => this.#all };
    const resolveItem = (bootstrap: BootstrapItem): void => this.#resolver.resolveItem(bootstrap);
    const dialSource = this.#dialSource.bind(this);
    this.#problems = new BootstrapProblems(shared);
    this.#backoff = new BootstrapBackoff({ ...shared, onDue: () => this.dialDue() });
    this.#inquiries = new BootstrapInquiries({ ...shared, backoff: this.#backoff, resolveItem, dialSource });
    this.#resolver = new BootstrapResolver({
      ...shared,
      reporter: this.#problems,
      backoff: this.#backoff,
      inquiries: this.#inquiries,
      onSources: (bootstrap) => this.#dialNeededSources(bootstrap),
    });
    this.#checks = new BootstrapChecks({ ...shared, resolveItem, dialSource });
  }

  /** Whether a source has answered. Also true if none is configured, or all of them lead to this node itself. */
  get isBootstrapped(): boolean {
    const hasAnswered = this.#sources().some((source) => source.hasAnswered);
    return hasAnswered || this.#all.every(isOurselves);
  }

  /** Whether a lookup or a dial is in flight that has not failed before, or the first answer has only just arrived. */
  get isJoining(): boolean {
    if (this.isBootstrapped) return this.#init.nowMs() < (this.#joinedMs ?? 0);
    if (this.#all.some(({ isLookingUp, failures }) => isLookingUp && failures === 0)) return true;
    return this.#sources().some(({ isDialling, failures }) => isDialling && failures === 0);
  }

  /** See `PeerDirectory.isStandalone`. */
  get isStandalone(): boolean {
    return this.#init.hasRandomPort === true && this.#all.length === 0 && this.#init.peerCount() === 0;
  }

  /** The peers that answered last at each source. */
  get peers(): readonly PeerId[] {
    return [...new Set(this.#sources().flatMap(({ peer }) => (peer === undefined ? [] : [peer])))];
  }

  /** The peer that answered last at this address. */
  peerAt(address: Address): PeerId | undefined {
    return this.#sources().find((source) => source.address === address)?.peer;
  }

  /** See `PeerDirectory.bootstrapNodeCount`. */
  get nodeCount(): number {
    const listed = this.#all.filter(({ item }) => !isRendezvous(item) && !areSiblings(item));
    return new Set(listed.flatMap((bootstrap) => hostsOf(bootstrap, [...bootstrap.sources.values()]))).size;
  }

  /** The known peers at the bootstrap addresses, and the addresses that refused a connection, where one may be by now. */
  get targets(): readonly PeerAddress[] {
    const owners = this.#init.peersByAddress();
    const targets = new Map<string, PeerAddress>();
    for (const { address, id, peer, isSelf, absence } of this.#sources()) {
      const known = id ?? peer ?? (isLoopbackAddress(address) ? undefined : owners.get(address));
      const entry = isSelf || known === undefined ? undefined : this.#init.entryOf(known);
      if (entry !== undefined) targets.set(entry.id, { id: entry.id, addresses: entry.addresses });
      else if (!isSelf && id === undefined && absence?.isRefusal === true)
        targets.set(address, { id, addresses: [address] });
    }
    return [...targets.values()];
  }

  start(): void {
    this.dialDue();
    if (this.#all.length > 0) this.#checks.scheduleProbe();
  }

  /** See `BootstrapInquiries.ask`. */
  ask(onChange: () => void, group: () => Pick<AnswerView, "hasRelays" | "isMember" | "isOwn">): BootstrapInquiry {
    return this.#inquiries.ask(onChange, group);
  }

  /** Replaces the items. An address that stays keeps its state. */
  replace(items: readonly BootstrapItem["item"][]): void {
    const before = this.#all;
    const isSame = (a: BootstrapItem, b: BootstrapItem): boolean =>
      a.text === b.text && (typeof a.item !== "function" || a.item === b.item);
    this.#all = items.map(newItem).map((next) => before.find((known) => isSame(known, next)) ?? next);
    for (const gone of before.filter((bootstrap) => !this.#all.includes(bootstrap))) {
      for (const { timer } of [gone, ...gone.sources.values()]) timer?.cancel();
      this.#problems.clear(gone);
      if (gone.rendezvous !== undefined)
        this.#ended = Promise.all([this.#ended, gone.rendezvous.close()]).then(() => {});
    }
    this.start();
  }

  /** Must be called when the node's addresses or secrets may have changed. */
  refresh(): void {
    for (const { rendezvous } of this.#all) rendezvous?.refresh();
  }

  /** Withdraws this node's announcements. */
  async close(): Promise<void> {
    await Promise.all([this.#ended, ...this.#all.map(({ rendezvous }) => rendezvous?.close())]);
  }

  /** See `BootstrapBackoff.retryRefused`. */
  retryRefused(): void {
    this.#backoff.retryRefused();
  }

  /** Starts the lookups and dials that are due. */
  dialDue(): void {
    for (const bootstrap of this.#all) {
      if (bootstrap.timer === undefined && this.#resolver.isLookupDue(bootstrap)) this.#resolver.resolveItem(bootstrap);
      this.#dialNeededSources(bootstrap);
    }
  }

  /**
   * Called when the last link to a peer has closed.
   *
   * @param livedMs - how long the link was open
   * @param isMeant - a side closed it on purpose, so the sources are not dialled immediately
   */
  onDown(id: PeerId, livedMs: number, isMeant: boolean): void {
    const isSteady = livedMs >= STEADY_MS;
    for (const source of this.#sources()) {
      if (source.peer !== id) continue;
      source.breaks = isSteady ? 0 : source.breaks + 1;
      if (!isSteady)
        this.#backoff.scheduleDial(source, backoffMs(source.breaks, BROKEN_RETRY_MS, this.#init.env.random));
    }
    if (this.#init.hasNeighbours()) return;
    if (isMeant) this.#backoff.delayAllDials();
    else if (isSteady) this.#backoff.skip();
    this.#checks.resetInterval();
    this.dialDue();
  }

  /**
   * Records a link that a peer has dialled. A source with the id of that peer counts as answered, and so does one at
   * which it answered last.
   */
  onLinked(id: PeerId): void {
    for (const bootstrap of this.#all) {
      for (const source of bootstrap.sources.values())
        if (source.id === id || source.peer === id) this.#onAnswered(bootstrap, source, id);
    }
  }

  /** See `BootstrapProblems.onJoined`. */
  onJoined(addresses: readonly string[]): void {
    this.#problems.onJoined(addresses);
  }

  inspect(): readonly object[] {
    return this.#all.map((bootstrap) => {
      const sources = [...bootstrap.sources.values()];
      return {
        address: bootstrap.text,
        isSelf: isOurselves(bootstrap),
        hasAnswered: sources.some((source) => source.hasAnswered),
        peer: sources.find((source) => source.peer !== undefined)?.peer ?? null,
        failures: Math.max(bootstrap.failures, ...sources.map((source) => source.failures)),
        problem: bootstrap.problem ?? null,
        sources: sources.map(({ address, isSelf, hasAnswered, peer, failures }) => ({
          address,
          isSelf,
          hasAnswered,
          peer: peer ?? null,
          failures,
        })),
      };
    });
  }

  #sources(): readonly BootstrapSource[] {
    return sourcesOf(this.#all);
  }

  /** Dials in random order, so that nodes that start together do not all dial the same few peers. */
  #dialNeededSources(bootstrap: BootstrapItem): void {
    const { env, hasNeighbours } = this.#init;
    const sources = [...bootstrap.sources.values()];
    const idle = sources.filter((source) => source.timer === undefined && !source.isDialling);
    if (hasNeighbours() && idle.some((source) => !source.hasAnswered)) this.#markKnownSources(bootstrap, idle);
    const wanted = idle.filter((source) => this.#needsDial(source));
    for (const source of idle) {
      // A peer that is known again is not dialled, so nothing else would end the problem.
      const { failures, peer } = source;
      if (failures > 0 && peer !== undefined && !this.#needsDial(source)) this.#onAnswered(bootstrap, source, peer);
    }
    let room = DIALS_AT_ONCE_MAX - sources.filter((source) => source.isDialling).length;
    for (; room > 0 && wanted.length > 0; room -= 1) {
      const chosen = wanted.length <= room ? 0 : env.random.below(wanted.length);
      const [source] = wanted.splice(chosen, 1);
      if (source !== undefined) this.#dialSource(bootstrap, source);
    }
  }

  /** Marks sources as answered whose address is in the entry of a known peer. There is no need to dial them. */
  #markKnownSources(bootstrap: BootstrapItem, sources: readonly BootstrapSource[]): void {
    if (bootstrap.rendezvous !== undefined) {
      for (const source of sources) {
        if (source.id !== undefined && this.#init.isKnown(source.id)) this.#onAnswered(bootstrap, source, source.id);
      }
      return;
    }
    const reported = this.#init.peersByAddress();
    for (const source of sources) {
      const peer = isLoopbackAddress(source.address) ? undefined : reported.get(source.address);
      if (!source.hasAnswered && !source.isSelf && peer !== undefined) this.#onAnswered(bootstrap, source, peer);
    }
  }

  #needsDial(source: BootstrapSource): boolean {
    const { hasNeighbours, isKnown } = this.#init;
    if (source.isSelf || !source.hasAnswered || source.peer === undefined) return true;
    return !hasNeighbours() || !isKnown(source.peer);
  }

  #dialSource(bootstrap: BootstrapItem, source: BootstrapSource, isCheck = false): void {
    const { dial, adopt, scope, isLinked, nowMs } = this.#init;
    const { id } = source;
    if (id !== undefined && isLinked(id)) {
      this.#onAnswered(bootstrap, source, id);
      return;
    }
    const dialledMs = nowMs();
    source.dialledMs = dialledMs;
    source.isDialling = true;
    scope.spawn(() =>
      dial({ id, addresses: [source.address] }).then(
        (link) => {
          source.isDialling = false;
          this.#onAnswered(bootstrap, source, link.remoteId);
          adopt(link, isCheck);
          this.#inquiries.notify();
        },
        (cause: unknown) => {
          // A later dial has replaced this one.
          if (source.dialledMs !== dialledMs) return;
          source.isDialling = false;
          if (scope.isClosed || !this.#all.includes(bootstrap)) return;
          this.#onDialFailed(bootstrap, source, cause);
          this.#inquiries.notify();
        },
      ),
    );
  }

  #onAnswered(bootstrap: BootstrapItem, source: BootstrapSource, peer: PeerId): void {
    const nowMs = this.#init.nowMs();
    if (source.failures > 0 && !this.#hasLivePeer(nowMs))
      source.settlesMs = nowMs + settleMsAfter(nowMs - source.failedMs);
    source.isSelf = false;
    source.hasAnswered = true;
    source.peer = peer;
    source.failures = 0;
    if (Number.isFinite(source.dialledMs)) this.#joinedMs ??= 2 * this.#init.nowMs() - source.dialledMs;
    source.selfDials = 0;
    source.isSilent = false;
    source.absence = undefined;
    source.awaitedMs = undefined;
    if (bootstrap.rendezvous === undefined) this.#problems.clear(bootstrap);
    else this.#problems.reportSearch(bootstrap);
  }

  #onDialFailed(bootstrap: BootstrapItem, source: BootstrapSource, cause: unknown): void {
    if (cause instanceof DialError && cause.failure === "self") {
      source.isSelf = true;
      source.awaitedMs = undefined;
      source.selfDials += 1;
      if (bootstrap.rendezvous !== undefined) this.#problems.reportSearch(bootstrap);
      else if (isOurselves(bootstrap)) this.#problems.clear(bootstrap);
      this.#backoff.scheduleDial(source, backoffMs(source.selfDials, SELF_RETRY_MS, this.#init.env.random));
      return;
    }
    source.isSelf = false;
    if (source.failures === 0) source.failedMs = this.#init.nowMs();
    source.failures += 1;
    source.isSilent = cause instanceof DialError;
    source.absence = absenceOf(cause, source.address, this.#init.nowMs());
    const { oldestStartMs } = this.#inquiries;
    const isUnreached = cause instanceof DialError && cause.failure === "unreachable";
    if (!isUnreached || source.absence !== undefined) source.awaitedMs = undefined;
    else if (oldestStartMs !== undefined) source.awaitedMs ??= Math.max(oldestStartMs, source.dialledMs);
    if (bootstrap.rendezvous === undefined) this.#problems.reportUnreachable(bootstrap, source.failures, cause);
    else this.#problems.reportSearch(bootstrap);
    source.isRefused = isRefusedWith(cause, CLOSE.notAdmitted, CLOSE.invalidProof);
    const undecidedMs =
      isRefusedWith(cause, CLOSE.undecided) && backoffMs(source.failures, UNDECIDED_RETRY_MS, this.#init.env.random);
    this.#backoff.scheduleDial(
      source,
      undecidedMs || this.#backoff.retryMs(source.failures, this.#isUrgent(source, cause)),
    );
  }

  /**
   * True while a group waits for this source. Also true while no bootstrap peer is left, because new nodes find this
   * one only through them.
   */
  #isUrgent({ isSilent, absence, hasAnswered, failedMs }: BootstrapSource, cause: unknown): boolean {
    // Hurrying would not change the mind of a node that has rejected this one.
    if (!isSilent && !isRefusedWith(cause, CLOSE.overloaded)) return false;
    if (this.#inquiries.isActive && absence === undefined) return true;
    const nowMs = this.#init.nowMs();
    return hasAnswered && nowMs - failedMs < RETURN_MS && !this.#hasLivePeer(nowMs);
  }

  /** True if a known peer is at a bootstrap address, and has not just returned from an outage. */
  #hasLivePeer(nowMs: number): boolean {
    return this.#sources().some(
      ({ peer, failures, settlesMs }) =>
        peer !== undefined && failures === 0 && nowMs >= settlesMs && this.#init.isKnown(peer),
    );
  }
}
