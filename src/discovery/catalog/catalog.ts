import { Buffer } from "node:buffer";
import { assert, LIMITS } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import { SortedIds } from "./sorted-ids.ts";
import type { Departure, EntryVersion, PeerEntry, SignedEntry } from "./types.ts";
import { compareVersions, isNewer } from "./version.ts";

/**
 * The time on both clocks. `wallMs` is compared with times that peers have signed. `monotonicMs` measures how long a
 * peer has been unresponsive.
 */
export interface Now {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

export interface CatalogOptions {
  readonly network: UniqueId;
  readonly selfId: PeerId;
  /** An entry expires after this time without a sign of life. Default: 300,000. */
  readonly expireAfterMs?: number;
  readonly entriesMax?: number;
  readonly tombstonesMax?: number;
}

/**
 * What this node knows about one peer.
 *
 * The records of a peer are ordered by (start, update), and a departure counts as the last update of its run. The
 * greater record wins, so merging is commutative, associative and idempotent, and catalogs that received the same news
 * agree.
 *
 * - `aliveMs`: the last sign of life. It can precede `heardMs`, because other nodes forward entries.
 * - `heardMs`: when this node first received the record.
 * - `sinceMs`: when the peer departed, or when this node silenced it.
 */
export type CatalogRecord =
  | { readonly state: "live"; readonly signed: SignedEntry; readonly aliveMs: number; readonly heardMs: number }
  /** The peer itself has signed that it left. */
  | { readonly state: "departed"; readonly departure: Departure; readonly sinceMs: number; readonly heardMs: number }
  /**
   * This node considers the peer dead: it expired, or is unreachable. Only a newer version brings it back. Other nodes
   * are not notified.
   */
  | { readonly state: "silenced"; readonly version: EntryVersion; readonly sinceMs: number };

/**
 * Why the catalog rejects an entry or a departure.
 *
 * - `known`: this node has the same one.
 * - `older`, `departed`, `silenced`: this node has a newer record. After `older` and `departed`, the sender should get
 *   it.
 * - `clock-drift`: the version is too far in our future.
 * - `stale`: the last sign of life is too long ago.
 * - `full`: all other peers have shown a sign of life more recently.
 * - `self`: it is signed with our own key, and newer than our own entry.
 * - `network`: it belongs to another network.
 */
export type RejectReason =
  | "known"
  | "older"
  | "departed"
  | "silenced"
  | "clock-drift"
  | "stale"
  | "full"
  | "self"
  | "network";

export type MergeResult =
  | { readonly type: "new"; readonly entry: PeerEntry; readonly evicted: PeerEntry | undefined }
  | { readonly type: "updated"; readonly entry: PeerEntry }
  | { readonly type: "left"; readonly entry: PeerEntry }
  /** A departure of a peer that was not listed. Others may list it, so the departure is forwarded. */
  | { readonly type: "noted" }
  | { readonly type: "rejected"; readonly reason: RejectReason };

const rejected = (reason: RejectReason): MergeResult => ({ type: "rejected", reason });

/**
 * All peers of the network that this node knows about. Pure: callers pass the time in.
 *
 * Entries travel with their age, so they cannot circulate forever. Ages are not signed, so a node takes the youngest
 * that it receives, but never treats a version as fresher than when it first saw it. A false age thus neither keeps a
 * dead peer nor hides a live one.
 *
 * A node's own conclusion that a peer is dead is never forwarded. It remembers the version, so that neighbors cannot
 * bring the peer back, but a newer entry or a link from the peer can.
 */
export class Catalog {
  readonly network: UniqueId;
  readonly selfId: PeerId;
  readonly #expireAfterMs: number;
  readonly #entriesMax: number;
  readonly #tombstonesMax: number;
  readonly #records = new Map<PeerId, CatalogRecord>();
  /** The ids of all records and our own, sorted for the ranges of a digest. */
  readonly #ids = new SortedIds();
  #self: SignedEntry | undefined;
  #liveCount = 0;
  /** No record expires before this time. */
  #dueMs = Number.POSITIVE_INFINITY;
  #sorted: readonly PeerEntry[] | undefined;

  constructor(options: CatalogOptions) {
    this.network = options.network;
    this.selfId = options.selfId;
    this.#expireAfterMs = options.expireAfterMs ?? 300_000;
    this.#entriesMax = options.entriesMax ?? LIMITS.catalogEntriesMax;
    this.#tombstonesMax = options.tombstonesMax ?? LIMITS.tombstonesMax;
    assert(
      this.#expireAfterMs > 0 && this.#entriesMax > 0 && this.#tombstonesMax > 0,
      "catalog limits must be positive",
    );
  }

  /** Sets our own entry. It is part of digests, but not of `entries` and `size`. */
  setSelf(signed: SignedEntry): void {
    assert(signed.entry.id === this.selfId, "the local entry must have this node's id");
    this.#self = signed;
    this.#ids.add(this.selfId);
  }

  get self(): SignedEntry | undefined {
    return this.#self;
  }

  /** The number of live peers, without this node. */
  get size(): number {
    return this.#liveCount;
  }

  get tombstones(): number {
    return this.#records.size - this.#liveCount;
  }

  get(id: PeerId): PeerEntry | undefined {
    const record = this.#records.get(id);
    return record?.state === "live" ? record.signed.entry : undefined;
  }

  record(id: PeerId): CatalogRecord | undefined {
    return this.#records.get(id);
  }

  /** The entries of all live peers except this node, sorted by id. Returns the same array until an entry changes. */
  entries(): readonly PeerEntry[] {
    this.#sorted ??= this.#ids.all().flatMap((id) => this.get(id) ?? []);
    return this.#sorted;
  }

  /** The ids of all records and our own, sorted. */
  ids(): readonly PeerId[] {
    return this.#ids.all();
  }

  /** The ids of the catalog with `after` < id <= `upTo`. */
  idsBetween(after: UniqueId, upTo: UniqueId): readonly PeerId[] {
    return this.#ids.between(after, upTo);
  }

  /**
   * Returns what `merge` would do with an entry of this version. Call it before verifying the signature, which costs
   * far more.
   *
   * @param ageMs - the time since the peer's last sign of life, as the sender counts it. It lets an entry expire
   * although nodes keep forwarding it.
   */
  classify(id: PeerId, version: EntryVersion, signature: Uint8Array, ageMs: number, now: Now): "news" | RejectReason {
    if (isTooFarAhead(version, now)) return "clock-drift";
    if (id === this.selfId) {
      const order = this.#self === undefined ? 1 : compareToSigned(version, signature, this.#self);
      return order > 0 ? "self" : order === 0 ? "known" : "older";
    }
    const record = this.#records.get(id);
    const order = record === undefined ? 1 : compareToRecord(version, signature, record);
    if (order > 0) return ageMs >= this.#expireAfterMs ? "stale" : "news";
    if (record !== undefined && record.state !== "live") return record.state;
    return order === 0 ? "known" : "older";
  }

  /**
   * Returns what `mergeDeparture` would do with this departure.
   *
   * @param ageMs - the time since the departure, as the sender counts it
   */
  evaluateDeparture(id: PeerId, startMs: number, ageMs: number, now: Now): "news" | RejectReason {
    if (isTooFarAhead({ startMs, updateMs: 0 }, now)) return "clock-drift";
    if (id === this.selfId) return startMs >= (this.#self?.entry.version.startMs ?? 0) ? "self" : "older";
    const record = this.#records.get(id);
    if (record?.state === "departed" && record.departure.startMs === startMs) return "known";
    if (record?.state === "departed" && record.departure.startMs > startMs) return "older";
    if (record?.state === "live" && record.signed.entry.version.startMs > startMs) return "older";
    if (record?.state === "silenced" && record.version.startMs > startMs) return "older";
    return ageMs >= this.#tombstoneMs ? "stale" : "news";
  }

  /**
   * Stores a verified entry, if it is newer than what is known.
   *
   * @param ageMs - as in `classify`
   * @param isPinned - true for peers that a full catalog must keep, such as neighbours
   */
  merge(signed: SignedEntry, ageMs: number, now: Now, isPinned: (id: PeerId) => boolean = () => false): MergeResult {
    const { entry } = signed;
    if (entry.network !== this.network) return rejected("network");
    const verdict = this.classify(entry.id, entry.version, signed.signature, ageMs, now);
    if (verdict !== "news") return rejected(verdict);

    const aliveMs = now.monotonicMs - ageMs;
    const wasLive = this.#records.get(entry.id)?.state === "live";
    let evicted: PeerEntry | undefined;
    if (!wasLive && this.#liveCount >= this.#entriesMax) {
      evicted = this.#evictStalestPeer(aliveMs, isPinned);
      if (evicted === undefined) return rejected("full");
    }
    this.#putRecord(entry.id, { state: "live", signed, aliveMs, heardMs: now.monotonicMs });
    return wasLive ? { type: "updated", entry } : { type: "new", entry, evicted };
  }

  /**
   * Stores a verified departure, if it is newer than what is known.
   *
   * @param ageMs - as in `evaluateDeparture`
   */
  mergeDeparture(departure: Departure, ageMs: number, now: Now): MergeResult {
    const { id, startMs } = departure;
    if (departure.network !== this.network) return rejected("network");
    const verdict = this.evaluateDeparture(id, startMs, ageMs, now);
    if (verdict !== "news") return rejected(verdict);
    const record = this.#records.get(id);
    this.#putRecord(id, { state: "departed", departure, sinceMs: now.monotonicMs - ageMs, heardMs: now.monotonicMs });
    return record?.state === "live" ? { type: "left", entry: record.signed.entry } : { type: "noted" };
  }

  /**
   * Records the age that another peer reports for a known record.
   *
   * Ages are not signed, so a peer can report a false one. The youngest age wins, which corrects one that was too old.
   * It is capped at the time when this node first received the record, so a peer that repeats an old entry cannot keep
   * a dead peer in the catalog.
   */
  recordAge(id: PeerId, ageMs: number, now: Now): void {
    const record = this.#records.get(id);
    if (record === undefined || record.state === "silenced") return;
    const atMs = Math.min(record.heardMs, now.monotonicMs - ageMs);
    if (record.state === "live" && atMs > record.aliveMs) this.#records.set(id, { ...record, aliveMs: atMs });
    if (record.state === "departed" && atMs > record.sinceMs) this.#records.set(id, { ...record, sinceMs: atMs });
  }

  /** Records that the peer is alive now, because there is an open link to it. */
  touch(id: PeerId, now: Now): void {
    const record = this.#records.get(id);
    if (record?.state === "live") this.#records.set(id, { ...record, aliveMs: now.monotonicMs });
  }

  /** Removes an unreachable peer. A newer version of its entry brings it back. */
  silence(id: PeerId, now: Now): PeerEntry | undefined {
    const record = this.#records.get(id);
    if (record?.state !== "live") return undefined;
    const { entry } = record.signed;
    this.#putRecord(id, { state: "silenced", version: entry.version, sinceMs: now.monotonicMs });
    return entry;
  }

  /** Forgets that the peer was silenced, because it has opened a link to this node. */
  markAlive(id: PeerId): void {
    if (this.#records.get(id)?.state === "silenced") this.#dropRecord(id);
  }

  /**
   * Forgets which peers were silenced since `sinceMs`. This node had no neighbours then, so those peers may be alive.
   */
  markAliveSince(sinceMs: number): void {
    for (const id of [...this.#ids.all()]) {
      const record = this.#records.get(id);
      if (record?.state === "silenced" && record.sinceMs >= sinceMs) this.#dropRecord(id);
    }
  }

  /** Removes records that have expired. Returns the entries of the peers that left, by id. */
  expire(now: Now): readonly PeerEntry[] {
    if (now.monotonicMs < this.#dueMs) return [];
    const left: PeerEntry[] = [];
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (const id of [...this.#ids.all()]) {
      const record = this.#records.get(id);
      if (record === undefined) continue;
      const dueMs = this.#expiryTimeOf(record);
      if (now.monotonicMs < dueMs) this.#dueMs = Math.min(this.#dueMs, dueMs);
      else if (record.state === "live") {
        left.push(record.signed.entry);
        this.#putRecord(id, { state: "silenced", version: record.signed.entry.version, sinceMs: now.monotonicMs });
      } else this.#dropRecord(id);
    }
    return left;
  }

  /** When the record expires, unless the peer shows another sign of life. */
  #expiryTimeOf(record: CatalogRecord): number {
    return record.state === "live" ? record.aliveMs + this.#expireAfterMs : record.sinceMs + this.#tombstoneMs;
  }

  /** The time since the peer's last sign of life, or since its departure. It is sent along with the record. */
  ageMs(record: CatalogRecord, now: Now): number {
    return Math.max(0, now.monotonicMs - (record.state === "live" ? record.aliveMs : record.sinceMs));
  }

  /**
   * How long a departure is remembered. No copy of an entry lives that long on any node, so none can bring the peer
   * back.
   */
  get #tombstoneMs(): number {
    return 2 * this.#expireAfterMs;
  }

  /** Evicts the peer with the oldest sign of life. Returns undefined if none is older than the newcomer's. */
  #evictStalestPeer(aliveMs: number, isPinned: (id: PeerId) => boolean): PeerEntry | undefined {
    let oldest: { readonly entry: PeerEntry; readonly aliveMs: number } | undefined;
    for (const id of this.#ids.all()) {
      const record = this.#records.get(id);
      if (record?.state !== "live" || isPinned(id)) continue;
      if (record.aliveMs < (oldest?.aliveMs ?? aliveMs))
        oldest = { entry: record.signed.entry, aliveMs: record.aliveMs };
    }
    if (oldest !== undefined) this.#dropRecord(oldest.entry.id);
    return oldest?.entry;
  }

  #putRecord(id: PeerId, record: CatalogRecord): void {
    const wasLive = this.#records.get(id)?.state === "live";
    this.#records.delete(id); // The oldest record comes first in the map.
    this.#records.set(id, record);
    this.#ids.add(id);
    this.#dueMs = Math.min(this.#dueMs, this.#expiryTimeOf(record));
    this.#liveCount += (record.state === "live" ? 1 : 0) - (wasLive ? 1 : 0);
    this.#sorted = undefined;
    if (record.state !== "live" && this.tombstones > this.#tombstonesMax) this.#dropOldestTombstone();
  }

  #dropRecord(id: PeerId): void {
    if (this.#records.get(id)?.state === "live") this.#liveCount -= 1;
    this.#records.delete(id);
    if (id !== this.selfId) this.#ids.delete(id);
    this.#sorted = undefined;
  }

  #dropOldestTombstone(): void {
    for (const [id, record] of this.#records) {
      if (record.state === "live") continue;
      this.#dropRecord(id);
      return;
    }
  }
}

/** Whether a version is too far in our future. It would win over all later versions until that time has come. */
export function isTooFarAhead(version: EntryVersion, now: Now): boolean {
  return Math.max(version.startMs, version.updateMs) > now.wallMs + LIMITS.clockDriftMsMax;
}

function compareToRecord(version: EntryVersion, signature: Uint8Array, record: CatalogRecord): number {
  switch (record.state) {
    case "live":
      return compareToSigned(version, signature, record.signed);
    case "departed":
      return version.startMs > record.departure.startMs ? 1 : -1;
    case "silenced":
      return isNewer(version, record.version) ? 1 : -1;
  }
}

/**
 * Only a faulty peer signs two entries of one version. The greater signature wins then, so that all nodes agree on one
 * of them.
 */
function compareToSigned(version: EntryVersion, signature: Uint8Array, known: SignedEntry): number {
  return compareVersions(version, known.entry.version) || Buffer.compare(signature, known.signature);
}
