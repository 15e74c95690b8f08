import {
  backoffMs,
  type Env,
  jitterMs,
  type Logger,
  type ProblemReporter,
  type Scope,
  type Timer,
} from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type Address, DialError, isLoopbackAddress, type PeerAddress } from "../../transport/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import { type BootstrapOption, isRendezvous, type RendezvousItem } from "../options/index.ts";
import { type AnswerView, absenceOf, RECHECK_MS, settleMsAfter, silentAddressesOf } from "./bootstrap-answers.ts";
import { describeFailure, problemText, unreachedText, withoutListenText } from "./bootstrap-error-texts.ts";
import {
  type BootstrapItem,
  type BootstrapSource,
  isOurselves,
  isUnreachable,
  keyOf,
  newItem,
  newSource,
} from "./bootstrap-items.ts";
import { type FoundAddress, findAddresses, type Resolve } from "./find-addresses.ts";
import type { OpenRendezvous } from "./rendezvous-types.ts";
import { isRefusedWith, UNDECIDED_RETRY_MS } from "./retry-after-rejection.ts";

const RETRY_MS = { firstMs: 100, maxMs: 5_000 };
/** While this node has neighbours, a source that does not answer can wait longer. */
const IDLE_RETRY_MS = { firstMs: 100, maxMs: 30_000 };
/** An urgent source is dialled again within this time. An answer of this age still counts for a new inquiry. */
const URGENT_RETRY_MS = { firstMs: 100, maxMs: 1_000 };
/** A source stays urgent for this long after this node has lost its last bootstrap peer there. */
const RETURN_MS = 10 * 60_000;
/** An address that led to this node itself is dialled again after this time. Behind a load balancer the next dial may reach a different node. */
const SELF_RETRY_MS = { firstMs: 1_000, maxMs: 60_000 };
/** A peer that closes its link within `STEADY_MS` is dialled again after this time. */
const BROKEN_RETRY_MS = { firstMs: 1_000, maxMs: 5_000 };
/** A link that lasts this long counts as a success. One that breaks earlier counts as a failure of its source and of its peer. */
export const STEADY_MS = 10_000;
/** A source is reported after this many failures in a row. Peers that start together miss each other once or twice. */
const WARN_AFTER_FAILURES = 3;
/** The log shows the problem after this time, because hosts that start together may take that long. */
const QUIET_MS = 10_000;
/** A node without neighbours looks names up at this interval. It is longer than answers are cached. */
const ALONE_LOOKUP_MS = 5_000;
/** The time limit of a lookup, including its wait behind other ones. A later lookup follows. */
const LOOKUP_TIMEOUT_MS = 30_000;
/** The number of addresses of one name that are dialled concurrently. The peers that answer first report the others. */
const DIALS_AT_ONCE_MAX = 8;
/**
 * The time between two checks for unknown peers. It doubles from `firstMs` to `maxMs` after the start. It also grows
 * with the network, from `peers` to `peersMax` peers. There it is 5 minutes on average, and 10 at most.
 */
const CHECK_MS = { firstMs: 5_000, maxMs: 60_000, peers: 10, peersMax: 50 };
/** The wait for a check is adjusted to the size of the network at this interval. */
const CHECK_STEP_MS = 60_000;

/** Asks all bootstrap addresses on behalf of one group. */
export interface BootstrapInquiry {
  /** The addresses that have not answered. */
  unanswered(): readonly string[];
  /** The same without dead hosts: those that an earlier inquiry has waited for, and that have stayed silent, even when this one dialled them. */
  silent(): readonly string[];
  end(): void;
}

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
  /** Adopts a new link, in the tick in which it came up. @param isCheck - the link only serves to find out which peer answers */
  readonly adopt: (link: Link, isCheck: boolean) => void;
  readonly isLinked: (id: PeerId) => boolean;
  /** Whether the peer is linked, or in the catalog. */
  readonly isKnown: (id: PeerId) => boolean;
  readonly hasEntry: (id: PeerId) => boolean;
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
 * A load balancer leads to many peers at one address, and a name can lead to new addresses. So this node periodically
 * resolves all names, and dials one source although it has enough links. Both ends then compare their catalogs.
 *
 * A source is dialling (`isDialling`), backing off (`timer`), or idle if neither is set. Only an inquiry dials a source
 * that is not idle, and the failure of a dial that it has replaced is ignored. `hasAnswered` never resets, whereas
 * `failures` resets with each answer. A source keeps its state for as long as its item's lookups return it, and each
 * item has at most one lookup in flight.
 */
export class BootstrapAddresses {
  readonly #init: BootstrapAddressesInit;
  #all: readonly BootstrapItem[];
  /** Checks for unknown peers since the start, or since this node was last alone. */
  #checks = 0;
  #checking: Timer | undefined;
  /** When the first peer's catalog will have arrived, which takes fewer round trips than the dial did. */
  #joinedMs: number | undefined;
  readonly #inquiries = new Set<{ readonly onChange: () => void; readonly startMs: number }>();
  /** Resolves when the searches of replaced items have ended. */
  #ended: Promise<unknown> = Promise.resolve();

  constructor(init: BootstrapAddressesInit) {
    this.#init = init;
    this.#all = init.bootstrap.map(newItem);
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

  /** The peers that answered last at each source. */
  get peers(): readonly PeerId[] {
    return [...new Set(this.#sources().flatMap(({ peer }) => (peer === undefined ? [] : [peer])))];
  }

  /** The number of addresses. A name counts with those of one IP version, because a single host may have both. */
  get count(): number {
    return this.#all.reduce((sum, { sources }) => {
      const ipv6 = [...sources.values()].filter(({ address }) => address.startsWith("[")).length;
      return sum + Math.max(1, ipv6, sources.size - ipv6);
    }, 0);
  }

  start(): void {
    this.dialDue();
    if (this.#all.length > 0) this.#scheduleProbe();
  }

  /**
   * Looks all names up again, and dials all addresses that lead to no known peer, until the inquiry ends.
   *
   * @param onChange - called after a lookup or a dial that may have changed which addresses are silent
   */
  ask(onChange: () => void, group: () => Pick<AnswerView, "hasRelays" | "isMember">): BootstrapInquiry {
    const { nowMs, hasEntry, peersByAddress, scope } = this.#init;
    const inquiry = { onChange, startMs: nowMs() };
    const sinceMs = inquiry.startMs - URGENT_RETRY_MS.maxMs;
    let isRechecked = !this.#redialAwaited(sinceMs);
    const onRechecked = (): void => {
      isRechecked = true;
      onChange();
    };
    const recheck = isRechecked ? undefined : scope.after(RECHECK_MS, onRechecked);
    if (this.#inquiries.size === 0)
      for (const source of this.#sources())
        if (source.timer !== undefined && source.failures > 0 && !source.isRefused) this.#scheduleDial(source, 0);
    this.#inquiries.add(inquiry);
    for (const bootstrap of scope.isClosed ? [] : this.#all)
      if (bootstrap.lookedUpMs < sinceMs && bootstrap.rendezvous === undefined) this.#resolveItem(bootstrap);
    const list = (skipsDead: boolean): readonly string[] => {
      let owners: ReadonlyMap<Address, PeerId> | undefined;
      const ownerOf = (address: Address): PeerId | undefined => {
        owners ??= peersByAddress();
        return owners.get(address);
      };
      const view = { ...group(), sinceMs, nowMs: nowMs(), skipsDead, hasEntry, ownerOf };
      return this.#all.flatMap((bootstrap) => silentAddressesOf(bootstrap, view));
    };
    const end = (): void => {
      recheck?.cancel();
      this.#inquiries.delete(inquiry);
    };
    return { unanswered: () => list(false), silent: () => list(isRechecked), end };
  }

  /**
   * Dials the sources that an earlier inquiry has waited for, unless a dial has started since `sinceMs`. An older one that is still in flight does not
   * count, because the host may have returned after its last packet.
   *
   * @returns whether there are such sources
   */
  #redialAwaited(sinceMs: number): boolean {
    if (this.#init.scope.isClosed) return false;
    for (const bootstrap of this.#all) {
      for (const source of bootstrap.sources.values()) {
        if (source.awaitedMs === undefined || (source.isDialling && source.dialledMs >= sinceMs)) continue;
        source.timer?.cancel();
        source.timer = undefined;
        this.#dialSource(bootstrap, source);
      }
    }
    return this.#sources().some(({ awaitedMs }) => awaitedMs !== undefined);
  }

  #notifyInquiries(): void {
    for (const { onChange } of [...this.#inquiries]) onChange();
  }

  /** Replaces the items. An address that stays keeps its state. */
  replace(items: readonly BootstrapItem["item"][]): void {
    const before = this.#all;
    const isSame = (a: BootstrapItem, b: BootstrapItem): boolean =>
      a.text === b.text && (typeof a.item !== "function" || a.item === b.item);
    this.#all = items.map(newItem).map((next) => before.find((known) => isSame(known, next)) ?? next);
    for (const gone of before.filter((bootstrap) => !this.#all.includes(bootstrap))) {
      for (const { timer } of [gone, ...gone.sources.values()]) timer?.cancel();
      this.#clearProblem(gone);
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

  /** Ends the back-off of sources that have rejected our tickets or our secret. */
  retryRefused(): void {
    for (const source of this.#sources()) {
      if (source.isRefused && source.timer !== undefined) this.#scheduleDial(source, this.#retryMs(1));
    }
  }

  /** Starts the lookups and dials that are due. */
  dialDue(): void {
    for (const bootstrap of this.#all) {
      if (bootstrap.timer === undefined && this.#isLookupDue(bootstrap)) this.#resolveItem(bootstrap);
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
      if (!isSteady) this.#scheduleDial(source, backoffMs(source.breaks, BROKEN_RETRY_MS, this.#init.env.random));
    }
    if (this.#init.hasNeighbours()) return;
    if (isMeant) this.#delayAllDials();
    else if (isSteady) this.#skipBackoff();
    this.#checks = 0;
    this.dialDue();
  }

  /** Records a link that a peer has dialled. A source with the id of that peer counts as answered, and so does one at which it answered last. */
  onLinked(id: PeerId): void {
    for (const bootstrap of this.#all) {
      for (const source of bootstrap.sources.values())
        if (source.id === id || source.peer === id) this.#onAnswered(bootstrap, source, id);
    }
  }

  /**
   * Ends the problem of an address at which a new peer appears to listen, because the next dial may be many seconds away. The address does not count
   * as answered, so the problem returns if that dial fails.
   */
  onJoined(addresses: readonly string[]): void {
    const isListening = ({ address }: BootstrapSource): boolean => {
      const port = address.slice(address.lastIndexOf(":"));
      return isLoopbackAddress(address) ? addresses.some((one) => one.endsWith(port)) : addresses.includes(address);
    };
    for (const bootstrap of this.#all) {
      if (bootstrap.problem === undefined || bootstrap.rendezvous !== undefined) continue;
      if ([...bootstrap.sources.values()].some(isListening)) this.#clearProblem(bootstrap);
    }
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
    return this.#all.flatMap((bootstrap) => [...bootstrap.sources.values()]);
  }

  // ── Names ──

  #isLookupDue({ isLookingUp, lookedUpMs }: BootstrapItem): boolean {
    if (isLookingUp) return false;
    if (lookedUpMs === Number.NEGATIVE_INFINITY) return true;
    const isSearching = !this.#init.hasNeighbours() || this.#inquiries.size > 0;
    return isSearching && this.#init.nowMs() - lookedUpMs >= ALONE_LOOKUP_MS;
  }

  #resolveItem(bootstrap: BootstrapItem): void {
    const { env, scope, resolve, nowMs } = this.#init;
    const { item } = bootstrap;
    if (isRendezvous(item)) return this.#searchRendezvous(bootstrap, item);
    if (bootstrap.isLookingUp) return;
    bootstrap.isLookingUp = true;
    bootstrap.timer?.cancel();
    bootstrap.timer = undefined;
    const over = (): void => {
      bootstrap.isLookingUp = false;
      bootstrap.lookedUpMs = nowMs();
    };
    scope.spawn((signal) =>
      bootstrap.context.run(findAddresses, item, { env, resolve, signal, timeoutMs: LOOKUP_TIMEOUT_MS }).then(
        (found) => {
          over();
          if (!this.#all.includes(bootstrap)) return;
          bootstrap.failures = 0;
          this.#setAddresses(bootstrap, found);
          this.#notifyInquiries();
        },
        (cause: unknown) => {
          over();
          if (scope.isClosed || !this.#all.includes(bootstrap)) return;
          bootstrap.failures += 1;
          this.#reportUnreachableItem(bootstrap, bootstrap.failures, cause);
          bootstrap.timer = scope.after(this.#retryMs(bootstrap.failures, this.#inquiries.size > 0), () => {
            bootstrap.timer = undefined;
            this.#resolveItem(bootstrap);
          });
        },
      ),
    );
  }

  #searchRendezvous(bootstrap: BootstrapItem, item: RendezvousItem): void {
    const { scope, nowMs, openRendezvous } = this.#init;
    if (scope.isClosed) return;
    bootstrap.lookedUpMs = nowMs();
    if (bootstrap.rendezvous !== undefined) return bootstrap.rendezvous.look();
    const onChange = (): void => {
      this.#setAddresses(bootstrap, rendezvous.found);
      this.#reportSearchProblem(bootstrap);
    };
    const rendezvous = openRendezvous(item, onChange, (peer) => isUnreachable(bootstrap, peer));
    bootstrap.rendezvous = rendezvous;
  }

  /** A record whose node is gone is no problem, unless it is all that keeps this node from forming groups. */
  #reportSearchProblem(bootstrap: BootstrapItem): void {
    const { rendezvous, sources, text } = bootstrap;
    // Behind a different NAT, another node may have this node's private address.
    const hasFailed = ({ failures, isSelf }: BootstrapSource): boolean => isSelf || failures >= WARN_AFTER_FAILURES;
    const isStuck = sources.size > 0 && [...sources.values()].every(hasFailed) && !isOurselves(bootstrap);
    const problem =
      rendezvous?.problem ?? (isStuck && !this.#init.hasNeighbours() ? unreachedText(bootstrap) : undefined);
    if (problem === undefined) return this.#clearProblem(bootstrap);
    bootstrap.problem = problem;
    const diagnosis = { code: "no-node", summary: `no node was found with \`${text}\`` } as const;
    const message = `this node cannot find others with \`${text}\`: ${problem}; it keeps trying`;
    this.#init.problems.begin("no-bootstrap", text, message, { quietMs: QUIET_MS, diagnosis });
  }

  /** Replaces the addresses of an item. Those that it has lost are not dialled again. */
  #setAddresses(bootstrap: BootstrapItem, found: readonly FoundAddress[]): void {
    const before = bootstrap.sources;
    const sourceOf = (one: FoundAddress): BootstrapSource => before.get(keyOf(one)) ?? newSource(one);
    bootstrap.sources = new Map(found.map((one) => [keyOf(one), sourceOf(one)]));
    for (const [key, source] of before) if (!bootstrap.sources.has(key)) source.timer?.cancel();
    this.#dialNeededSources(bootstrap);
  }

  // ── Dials ──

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
          this.#notifyInquiries();
        },
        (cause: unknown) => {
          // A later dial has replaced this one.
          if (source.dialledMs !== dialledMs) return;
          source.isDialling = false;
          if (scope.isClosed || !this.#all.includes(bootstrap)) return;
          this.#onDialFailed(bootstrap, source, cause);
          this.#notifyInquiries();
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
    if (bootstrap.rendezvous === undefined) this.#clearProblem(bootstrap);
    else this.#reportSearchProblem(bootstrap);
  }

  /** Clears the problem of an item. */
  #clearProblem(bootstrap: BootstrapItem): void {
    if (bootstrap.problem === undefined) return;
    bootstrap.problem = undefined;
    this.#init.problems.end("no-bootstrap", bootstrap.text);
  }

  #onDialFailed(bootstrap: BootstrapItem, source: BootstrapSource, cause: unknown): void {
    if (cause instanceof DialError && cause.failure === "self") {
      source.isSelf = true;
      source.awaitedMs = undefined;
      source.selfDials += 1;
      if (bootstrap.rendezvous !== undefined) this.#reportSearchProblem(bootstrap);
      else if (isOurselves(bootstrap)) this.#clearProblem(bootstrap);
      this.#scheduleDial(source, backoffMs(source.selfDials, SELF_RETRY_MS, this.#init.env.random));
      return;
    }
    source.isSelf = false;
    if (source.failures === 0) source.failedMs = this.#init.nowMs();
    source.failures += 1;
    source.isSilent = cause instanceof DialError;
    source.absence = absenceOf(cause, source.address, this.#init.nowMs());
    const [oldest] = this.#inquiries;
    const isUnreached = cause instanceof DialError && cause.failure === "unreachable";
    if (!isUnreached || source.absence !== undefined) source.awaitedMs = undefined;
    else if (oldest !== undefined) source.awaitedMs ??= Math.max(oldest.startMs, source.dialledMs);
    if (bootstrap.rendezvous === undefined) this.#reportUnreachableItem(bootstrap, source.failures, cause);
    else this.#reportSearchProblem(bootstrap);
    source.isRefused = isRefusedWith(cause, CLOSE.notAdmitted, CLOSE.invalidProof);
    const undecidedMs =
      isRefusedWith(cause, CLOSE.undecided) && backoffMs(source.failures, UNDECIDED_RETRY_MS, this.#init.env.random);
    this.#scheduleDial(source, undecidedMs || this.#retryMs(source.failures, this.#isUrgent(source, cause)));
  }

  /** True while a group waits for this source. Also true while no bootstrap peer is left, because new nodes find this one only through them. */
  #isUrgent({ isSilent, absence, hasAnswered, failedMs }: BootstrapSource, cause: unknown): boolean {
    // Hurrying would not change the mind of a node that has rejected this one.
    if (!isSilent && !isRefusedWith(cause, CLOSE.overloaded)) return false;
    if (this.#inquiries.size > 0 && absence === undefined) return true;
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

  /** Reports an item that leads to no peer. One unresponsive address of a name is not reported while another one answers. */
  #reportUnreachableItem(bootstrap: BootstrapItem, failures: number, cause: unknown): void {
    const fields = { address: bootstrap.text, problem: describeFailure(cause), failures };
    const isGood = [...bootstrap.sources.values()].some((source) => source.hasAnswered && source.failures === 0);
    const isBad = failures >= WARN_AFTER_FAILURES && !isGood && !isOurselves(bootstrap);
    this.#init.logger.debug(fields, "bootstrap address cannot be reached");
    if (!isBad) return;
    bootstrap.problem = fields.problem;
    // The problem `refused` says what to do then.
    if (isRefusedWith(cause, CLOSE.notAdmitted)) return this.#clearProblem(bootstrap);
    const summary = `no node answered at ${bootstrap.text} (${describeFailure(cause)})`;
    const diagnosis = isRefusedWith(cause, CLOSE.undecided) ? undefined : ({ code: "no-node", summary } as const);
    const text = (this.#mayLackListen(cause) ? withoutListenText : problemText)(bootstrap, cause);
    this.#init.problems.begin("no-bootstrap", bootstrap.text, text, { quietMs: QUIET_MS, diagnosis });
  }

  /** Copies of an application that sets no `listen` all dial ports on which none of them listens. */
  #mayLackListen(cause: unknown): boolean {
    const { hasRandomPort = false, hasNeighbours } = this.#init;
    const isUnanswered = cause instanceof DialError && cause.failure === "unreachable";
    return hasRandomPort && isUnanswered && !hasNeighbours() && !this.#sources().some((one) => one.hasAnswered);
  }

  // ── Waits ──

  #retryMs(failures: number, isUrgent = false): number {
    const { env, hasNeighbours } = this.#init;
    if (isUrgent) return backoffMs(failures, URGENT_RETRY_MS, env.random);
    return backoffMs(failures, hasNeighbours() ? IDLE_RETRY_MS : RETRY_MS, env.random);
  }

  #scheduleDial(source: BootstrapSource, delayMs: number): void {
    source.timer?.cancel();
    source.timer = this.#init.scope.after(delayMs, () => {
      source.timer = undefined;
      this.dialDue();
    });
  }

  /** Ends the back-off of all sources, because this node has just lost its last neighbour. Sources that disconnect quickly keep theirs. */
  #skipBackoff(): void {
    for (const source of this.#sources()) {
      if (source.breaks > 0) continue;
      source.timer?.cancel();
      source.timer = undefined;
      source.failures = 0;
    }
  }

  /** Delays all dials, because a peer has closed our last link on purpose. */
  #delayAllDials(): void {
    for (const source of this.#sources()) {
      if (source.timer === undefined && !source.isDialling) this.#scheduleDial(source, this.#retryMs(6));
    }
  }

  // ── Checks for unknown peers ──

  /**
   * Plans the next check. The wait follows the size of the network, which may change meanwhile.
   *
   * In a large network the part that depends on its size is drawn from zero to twice its mean. So one of many nodes always checks soon.
   */
  #scheduleProbe(): void {
    const { env, scope, peerCount, nowMs } = this.#init;
    const beganMs = nowMs();
    const meanMs = backoffMs(this.#checks + 1, CHECK_MS);
    const waitMs = jitterMs(env.random, meanMs);
    const moreMs = 2 * waitMs - meanMs;
    const wait = (): void => {
      const scale = Math.min(CHECK_MS.peersMax, Math.max(CHECK_MS.peers, peerCount())) / CHECK_MS.peers;
      const leftMs = beganMs + waitMs + Math.ceil(moreMs * (scale - 1)) - nowMs();
      if (leftMs > 0) {
        this.#checking = scope.after(Math.min(leftMs, CHECK_STEP_MS), wait);
        return;
      }
      this.#checks += 1;
      this.#scheduleProbe();
      this.#probeUnknownSource();
    };
    this.#checking?.cancel();
    wait();
  }

  /**
   * Dials one source whose address is in no peer's entry, or has passed to a different peer. Behind a load balancer or a published port another peer
   * may answer each time. Sources with a peer id are skipped, because only that peer can answer there.
   */
  #probeUnknownSource(): void {
    const { env, hasNeighbours, peersByAddress: reported } = this.#init;
    if (!hasNeighbours()) return;
    const candidates: (readonly [BootstrapItem, BootstrapSource])[] = [];
    const owners = reported();
    for (const bootstrap of this.#all) {
      if (bootstrap.timer === undefined) this.#resolveItem(bootstrap);
      for (const source of bootstrap.sources.values()) {
        if (source.id !== undefined) continue;
        const isIdle = source.timer === undefined && !source.isDialling;
        const owner = owners.get(source.address);
        // A loopback address in the entry of another peer means that peer's host.
        const expected = source.peer ?? (isLoopbackAddress(source.address) ? undefined : owner);
        const isOwned = owner !== undefined && owner === expected;
        if (isIdle && !isOwned) candidates.push([bootstrap, source]);
      }
    }
    const chosen = candidates[candidates.length > 1 ? env.random.below(candidates.length) : 0];
    if (chosen !== undefined) this.#dialSource(...chosen, true);
  }
}
