import { type Clock, LIMITS, mosaikError } from "../env/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import type { RuleWatch, RuleWatchOptions } from "./admission/index.ts";
import {
  type ConsumerCount,
  type DirectoryChange,
  type LocalEntry,
  type PeerEntry,
  storePrefixOf,
} from "./catalog/index.ts";
import type { BootstrapInquiry, MemberQuery } from "./dialling/index.ts";
import type { DiscoveryDriver } from "./driver.ts";
import { makePeer, type Peer, unmeasuredPeer } from "./options/index.ts";
import type { RoundTrips } from "./round-trips/index.ts";

/** How long this node, and each member of a group, gets to connect to a relay before a group may form without it. */
export const RELAY_WAIT_MS = 5_000;

/** The catalog as groups, streams and services use it. */
export interface PeerDirectory {
  readonly selfId: PeerId;
  /** The newest entry of this node. */
  readonly self: PeerEntry;
  /** The entry of another peer. */
  get(id: PeerId): PeerEntry | undefined;
  /** A peer as users see it, or this node. Returns the same object until the peer changes. */
  peer(id: PeerId): Peer | undefined;
  /** All other peers, by id, including those that are too far. */
  peers(): readonly Peer[];
  /**
   * Whether the `maxRttMs` of the whole node excludes the peer. `onChange` reports each change of that. Groups must
   * ignore it.
   */
  isTooFar(id: PeerId): boolean;
  /** The other peers that advertise this group, by id. */
  inGroup(group: UniqueId): readonly PeerEntry[];
  /** The other peers that advertise a store of this group which they have not joined, by id. */
  withUnjoinedStore(group: UniqueId): readonly PeerEntry[];
  /** The other peers that advertise this stream, by id. */
  producing(stream: UniqueId): readonly PeerEntry[];
  /**
   * The number of consumers of this stream that each peer advertises, including this node. Peers that are too far are
   * left out.
   */
  consuming(stream: UniqueId): ReadonlyMap<PeerId, number>;
  /** The other peers that announce this service, by id. */
  serving(service: UniqueId): readonly PeerEntry[];
  /**
   * Calls the listener after each change of another peer's entry or round trip, in the same tick. The returned function
   * unsubscribes.
   */
  onChange(listener: (change: DirectoryChange) => void): () => void;
  /**
   * Calls the listener after each change of the content of this node's entry, in the same tick. The returned function
   * unsubscribes.
   */
  onSelfChange(listener: () => void): () => void;
  /**
   * Adds a group to this node's entry, which goes to all neighbours at the end of the tick.
   * @throws `too-large` above `LIMITS.entryGroupsMax`, or if the whole entry is too large
   */
  advertiseGroup(group: UniqueId): void;
  withdrawGroup(group: UniqueId): void;
  /** Replaces `passiveGroups` in this node's entry, if it has space for them. */
  advertisePassiveGroups(groups: readonly UniqueId[]): void;
  /**
   * Replaces `unjoinedStores` in this node's entry with the last `LIMITS.entryUnjoinedStoresMax` of these, if it has
   * space for them.
   */
  advertiseUnjoinedStores(groups: readonly UniqueId[]): void;
  /**
   * Adds a stream to this node's entry, which goes to all neighbours at the end of the tick.
   * @throws `too-large` above `LIMITS.entryStreamsMax`, or if the whole entry is too large
   */
  advertiseStream(stream: UniqueId): void;
  withdrawStream(stream: UniqueId): void;
  /**
   * Replaces the consumers in this node's entry. It lists the first `LIMITS.entryStreamsMax` streams, or none if the
   * entry has no space for them.
   */
  advertiseConsumers(consumers: readonly ConsumerCount[]): void;
  /** As `advertiseStream`, with `LIMITS.entryServicesMax`. */
  advertiseService(service: UniqueId): void;
  withdrawService(service: UniqueId): void;
  /**
   * Replaces the relays in this node's entry.
   *
   * @throws `too-large` if the whole entry is too large
   */
  advertiseRelays(relays: readonly PeerId[]): void;
  /** Whether this node is a relay, or has ever seen one, or a peer that uses one. Peers may then be behind NAT. */
  readonly hasRelays: boolean;
  /** Set while this node has lost its last relay: a message that names it, and says what to do. */
  readonly relayLoss: string | undefined;
  /**
   * Dials a peer that has rejected this node as unknown. Over the new discovery link it gets this node's entry first.
   *
   * This may do nothing: see `Introductions.begin`. Callers ask again when they are rejected again.
   */
  introduce(id: PeerId): void;
  /**
   * Measures `Peer.rttMs` of all peers for which `wants` returns true, until the returned function is called.
   *
   * Each peer is probed immediately, and then about every 30 s. `onChange` reports the first measurement as `changed`,
   * and each one that differs by more than a fifth and 1 ms.
   *
   * @param wants - called at each change of an entry; must not throw
   */
  measure(wants: (entry: PeerEntry) => boolean): () => void;
  /**
   * Checks peers against a rule for as long as the watch is open: again when their entries change, when their tickets
   * expire, and at `network.update`.
   */
  watch(options: RuleWatchOptions): RuleWatch;
  /**
   * Calls the listener at each `network.update`, after which rules may reach different verdicts on the same peers. The
   * returned function unsubscribes.
   */
  onReevaluate(listener: () => void): () => void;
  /**
   * Whether a bootstrap address has answered (or none is configured), no known peer waits for its verdict, and this
   * node has had time to connect to a relay. Only then may a node form a group by itself.
   */
  readonly isBootstrapped: boolean;
  /**
   * Whether the first attempt to reach a bootstrap address is still in progress, or the entries that its peer knows may
   * still be on their way.
   */
  readonly isJoining: boolean;
  /** Whether this node has no peer, no bootstrap address to find one, and a random port, which no other node knows. */
  readonly isStandalone: boolean;
  /**
   * The peers that answered last at the bootstrap addresses. They are in the network to which the operator wants this
   * node to belong.
   */
  readonly bootstrapPeers: readonly PeerId[];
  /** The number of nodes that `bootstrap` lists or resolves to, without those that mDNS or the DHT has found. */
  readonly bootstrapNodeCount: number;
  /** Whether this node rejects the entry of the node at a bootstrap address, because that node's clock is ahead. */
  isClockAheadAt(address: string): boolean;
  /** Finds out which bootstrap addresses do not answer about a group. See `BootstrapAddresses.ask`. */
  askBootstrap(group: UniqueId, onChange: () => void): BootstrapInquiry;
  /** Exchanges the entries of a group's members with the nodes at the bootstrap addresses. See `MemberQueries`. */
  askForMembers(group: UniqueId, onChange: () => void): MemberQuery;
  /**
   * Whether the peer has announced that it leaves the network. False for a peer that was dropped for being
   * unresponsive.
   */
  hasDeparted(id: PeerId): boolean;
}

/** Exposes the catalog, round trips and this node's entry to the layers above. */
export class Directory implements PeerDirectory {
  readonly selfId: PeerId;
  readonly #clock: Clock;
  readonly #local: LocalEntry;
  readonly #roundTrips: RoundTrips;
  readonly #driver: () => DiscoveryDriver;
  readonly #listeners = new Set<(change: DirectoryChange) => void>();
  readonly #selfListeners = new Set<() => void>();
  /**
   * The peers with a round trip, by entry. A new one is made for each version of the entry, and for each measurement.
   */
  readonly #peers = new WeakMap<PeerEntry, Peer>();
  /** When another peer first showed that the network has relays. */
  #relaysSeenUs: number | undefined;

  /** @param driver - a function, because the driver is created after the directory, to which it reports changes */
  constructor(init: {
    readonly clock: Clock;
    readonly local: LocalEntry;
    readonly roundTrips: RoundTrips;
    readonly driver: () => DiscoveryDriver;
  }) {
    this.selfId = init.local.entry.id;
    this.#clock = init.clock;
    this.#local = init.local;
    this.#roundTrips = init.roundTrips;
    this.#driver = init.driver;
  }

  get isBootstrapped(): boolean {
    const { bootstrap, admission } = this.#driver();
    return bootstrap.isBootstrapped && !admission.hasUndecided && !this.#awaitsRelay;
  }

  get isJoining(): boolean {
    const { bootstrap, admission } = this.#driver();
    return bootstrap.isJoining || admission.hasUndecided;
  }

  get isStandalone(): boolean {
    return this.#driver().bootstrap.isStandalone;
  }

  get #awaitsRelay(): boolean {
    if (this.#relaysSeenUs === undefined || this.self.relays !== undefined || this.self.isRelay === true) return false;
    return this.#clock.monotonicUs() - this.#relaysSeenUs < RELAY_WAIT_MS * 1_000;
  }

  get hasRelays(): boolean {
    return this.#relaysSeenUs !== undefined || this.self.isRelay === true;
  }

  get relayLoss(): string | undefined {
    return this.#driver().relayLoss;
  }

  get bootstrapNodeCount(): number {
    return this.#driver().bootstrap.nodeCount;
  }

  get bootstrapPeers(): readonly PeerId[] {
    return this.#driver().bootstrap.peers;
  }

  isClockAheadAt(address: string): boolean {
    return this.#driver().isClockAheadAt(address);
  }

  askBootstrap(group: UniqueId, onChange: () => void): BootstrapInquiry {
    const isMember = (id: PeerId): boolean => this.get(id)?.groups.includes(group) === true;
    const isOwn = (address: string): boolean => this.self.addresses.includes(address);
    return this.#driver().bootstrap.ask(onChange, () => ({ hasRelays: this.hasRelays, isMember, isOwn }));
  }

  askForMembers(group: UniqueId, onChange: () => void): MemberQuery {
    return this.#driver().memberQueries.ask(group, onChange);
  }

  hasDeparted(id: PeerId): boolean {
    return this.#driver().catalog.record(id)?.state === "departed";
  }

  get self(): PeerEntry {
    return this.#local.entry;
  }

  get(id: PeerId): PeerEntry | undefined {
    return this.#driver().admission.get(id);
  }

  inGroup(group: UniqueId): readonly PeerEntry[] {
    return this.#admittedEntries().filter((entry) => entry.groups.includes(group));
  }

  withUnjoinedStore(group: UniqueId): readonly PeerEntry[] {
    const prefix = storePrefixOf(group);
    return this.#admittedEntries().filter((entry) => entry.unjoinedStores?.includes(prefix));
  }

  producing(stream: UniqueId): readonly PeerEntry[] {
    return this.#admittedEntries().filter((entry) => entry.streams.includes(stream));
  }

  consuming(stream: UniqueId): ReadonlyMap<PeerId, number> {
    const counts = new Map<PeerId, number>();
    for (const { id, consumers } of [this.self, ...this.#admittedEntries()]) {
      const count = consumers?.find((consumed) => consumed.stream === stream)?.count;
      if (count !== undefined && !this.isTooFar(id)) counts.set(id, count);
    }
    return counts;
  }

  serving(service: UniqueId): readonly PeerEntry[] {
    return this.#admittedEntries().filter((entry) => entry.services?.includes(service));
  }

  onChange(listener: (change: DirectoryChange) => void): () => void {
    // A listener that is added twice is called twice, so each registration gets a separate function.
    const own = (change: DirectoryChange): void => listener(change);
    this.#listeners.add(own);
    return () => {
      this.#listeners.delete(own);
    };
  }

  onSelfChange(listener: () => void): () => void {
    const own = (): void => listener();
    this.#selfListeners.add(own);
    return () => {
      this.#selfListeners.delete(own);
    };
  }

  advertiseGroup(group: UniqueId): void {
    this.#advertise("groups", group, LIMITS.entryGroupsMax);
  }

  withdrawGroup(group: UniqueId): void {
    this.#withdraw("groups", group);
  }

  advertisePassiveGroups(passiveGroups: readonly UniqueId[]): void {
    if (!this.#driver().isClosed) this.#driver().changeLocal({ passiveGroups });
  }

  advertiseUnjoinedStores(groups: readonly UniqueId[]): void {
    const unjoinedStores = groups.slice(-LIMITS.entryUnjoinedStoresMax).map(storePrefixOf).sort();
    const isSame = unjoinedStores.join() === (this.self.unjoinedStores ?? []).join();
    if (!isSame && !this.#driver().isClosed) this.#driver().changeLocal({ unjoinedStores });
  }

  advertiseStream(stream: UniqueId): void {
    this.#advertise("streams", stream, LIMITS.entryStreamsMax);
  }

  withdrawStream(stream: UniqueId): void {
    this.#withdraw("streams", stream);
  }

  advertiseConsumers(all: readonly ConsumerCount[]): void {
    const consumers = all.slice(0, LIMITS.entryStreamsMax);
    const before = new Map(this.self.consumers?.map(({ stream, count }) => [stream, count]));
    const isSame =
      before.size === consumers.length && consumers.every(({ stream, count }) => before.get(stream) === count);
    if (!isSame && !this.#driver().isClosed) this.#driver().changeLocal({ consumers });
  }

  advertiseService(service: UniqueId): void {
    this.#advertise("services", service, LIMITS.entryServicesMax);
  }

  withdrawService(service: UniqueId): void {
    this.#withdraw("services", service);
  }

  advertiseRelays(relays: readonly PeerId[]): void {
    const isSame = [...relays].sort().join() === (this.self.relays ?? []).join();
    if (!isSame && !this.#driver().isClosed) this.#driver().changeLocal({ relays });
  }

  introduce(id: PeerId): void {
    this.#driver().introduce(id);
  }

  measure(wants: (entry: PeerEntry) => boolean): () => void {
    return this.#roundTrips.measure(wants);
  }

  watch(options: RuleWatchOptions): RuleWatch {
    return this.#driver().watches.open(options);
  }

  onReevaluate(listener: () => void): () => void {
    return this.#driver().watches.onReevaluate(listener);
  }

  /** Calls all listeners. One that is added or removed meanwhile is not called. */
  emit(change: DirectoryChange): void {
    const { isRelay, relays } = change.entry;
    if (isRelay === true || relays !== undefined) this.#relaysSeenUs ??= this.#clock.monotonicUs();
    for (const listener of [...this.#listeners]) if (this.#listeners.has(listener)) listener(change);
  }

  /** Notifies the listeners that the content of this node's entry has changed. */
  reportSelf(): void {
    for (const listener of [...this.#selfListeners]) if (this.#selfListeners.has(listener)) listener();
  }

  peer(id: PeerId): Peer | undefined {
    const entry = id === this.selfId ? this.self : this.get(id);
    return entry === undefined ? undefined : this.peerOf(entry);
  }

  isTooFar(id: PeerId): boolean {
    return this.#roundTrips.isTooFar(id);
  }

  peers(): readonly Peer[] {
    return this.#admittedEntries().map((entry) => this.peerOf(entry));
  }

  #admittedEntries(): readonly PeerEntry[] {
    return this.#driver().admission.entries();
  }

  #advertise(kind: "groups" | "streams" | "services", id: UniqueId, max: number): void {
    const ids = this.self[kind] ?? [];
    if (ids.includes(id)) return;
    if (ids.length >= max) throw mosaikError("too-large", `a node can advertise at most ${max} ${kind}`);
    this.#driver().changeLocal({ [kind]: [...ids, id] });
  }

  #withdraw(kind: "groups" | "streams" | "services", id: UniqueId): void {
    const ids = this.self[kind] ?? [];
    if (!ids.includes(id) || this.#driver().isClosed) return;
    this.#driver().changeLocal({ [kind]: ids.filter((other) => other !== id) });
  }

  /** The peer of an entry, as users see it. */
  peerOf(entry: PeerEntry): Peer {
    const rttMs = entry.id === this.selfId ? 0 : this.#roundTrips.of(entry.id);
    if (rttMs === undefined) return unmeasuredPeer(entry);
    const known = this.#peers.get(entry);
    if (known !== undefined && known.rttMs === rttMs) return known;
    const peer = makePeer(entry, rttMs);
    this.#peers.set(entry, peer);
    return peer;
  }
}
