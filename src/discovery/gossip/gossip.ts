import type { PeerId } from "../../identity/index.ts";
import {
  answerDigest,
  type Catalog,
  checkDeparture,
  type DigestRange,
  decodeSignedEntry,
  differOnlyInUpdate,
  type EntryVersion,
  isKnownForm,
  type LocalContent,
  type LocalEntry,
  type MergeResult,
  type Now,
  openDigest,
  type PeerEntry,
  peekEntry,
  type RejectReason,
  type SignedEntry,
} from "../catalog/index.ts";
import type { DiscoveryCounters } from "./counters.ts";
import type { News, UnverifiedNews } from "./messages.ts";

/**
 * A record arrives over several neighbours, each with a different delay. Ages that differ by less than this count as
 * equal.
 */
const AGE_TOLERANCE_MS = 10_000;

/** The outcome for news whose signature is valid. `skipped`: this version of mosaik cannot read that entry format. */
export type NewsVerdict = "news" | "skipped" | RejectReason;

/** The actions that the caller performs for `Gossip`, in array order. */
export type GossipEffect =
  /** Send neighbour `to` the newest record of peer `id`. */
  | { readonly type: "tell"; readonly to: PeerId; readonly id: PeerId }
  /** Do not send neighbour `to` the record of peer `id`, because it has just sent us the same one. */
  | { readonly type: "spare"; readonly to: PeerId; readonly id: PeerId }
  /**
   * Send the record of peer `id` to all neighbours except `from`. With `isAnnouncement` only its version has changed,
   * which shows that the peer is alive.
   */
  | {
      readonly type: "spread";
      readonly id: PeerId;
      readonly from: PeerId | undefined;
      readonly isAnnouncement: boolean;
    }
  | { readonly type: "want"; readonly to: PeerId; readonly ids: readonly PeerId[] }
  | { readonly type: "digest"; readonly to: PeerId; readonly ranges: readonly DigestRange[] }
  | { readonly type: "joined" | "changed" | "left"; readonly entry: PeerEntry }
  /** Another node has signed a greater version with our key. `addresses` is undefined if that node has left. */
  | { readonly type: "rival"; readonly above: EntryVersion; readonly addresses: readonly string[] | undefined }
  | { readonly type: "refused"; readonly id: PeerId; readonly reason: RejectReason }
  /** Our clock was set back, so our entry has a new start. */
  | { readonly type: "entry-restarted"; readonly aheadMs: number };

export interface GossipInit {
  readonly catalog: Catalog;
  readonly local: LocalEntry;
  readonly counters: DiscoveryCounters;
  readonly isNeighbour: (id: PeerId) => boolean;
  /** Decodes and verifies. Default: `decodeSignedEntry`, `checkDeparture`. */
  readonly prove?: { readonly entry: typeof decodeSignedEntry; readonly departure: typeof checkDeparture };
}

/**
 * The gossip protocol: what a node does with messages of its neighbours, and what it sends them.
 *
 * A new entry goes to all other neighbours immediately (flooding over the active view). Digests then find the entries
 * that a neighbour has missed.
 *
 * Pure: messages and the time come in with each call, and effects go out. So the same code runs over links, and in a
 * simulation that loses messages.
 */
export class Gossip {
  readonly #init: GossipInit;
  readonly #catalog: Catalog;
  readonly #local: LocalEntry;
  readonly #counters: DiscoveryCounters;
  readonly #prove: NonNullable<GossipInit["prove"]>;
  /**
   * The `startMs` that each neighbour sent over its link. The link proves that this run of the peer is alive, but not
   * that earlier runs are.
   */
  readonly #linkedLives = new Map<PeerId, number>();

  constructor(init: GossipInit) {
    this.#init = init;
    this.#catalog = init.catalog;
    this.#local = init.local;
    this.#counters = init.counters;
    this.#prove = init.prove ?? { entry: decodeSignedEntry, departure: checkDeparture };
    init.catalog.setSelf(init.local.signed);
  }

  // ── A link ──

  /** Sends our own entry over a new link. The initiator also starts a comparison. */
  open(to: PeerId, isInitiator: boolean): GossipEffect[] {
    this.#catalog.markAlive(to);
    this.#linkedLives.delete(to);
    const hello: GossipEffect = { type: "tell", to, id: this.#catalog.selfId };
    return isInitiator ? [hello, this.compare(to)] : [hello];
  }

  /** Starts a comparison. Afterwards, both sides have the newest entries of both catalogs. */
  compare(to: PeerId): GossipEffect {
    return { type: "digest", to, ranges: openDigest(this.#catalog) };
  }

  /**
   * The newest record of a peer, as it is sent to others. Undefined if there is none, or if this node has silenced the
   * peer.
   */
  newsOf(id: PeerId, now: Now): News | undefined {
    if (id === this.#catalog.selfId) return { type: "entry", ageMs: 0, signed: this.#local.signed };
    const record = this.#catalog.record(id);
    if (record === undefined || record.state === "silenced") return undefined;
    const silentMs = this.#catalog.ageMs(record, now);
    if (record.state === "departed") return { type: "departure", ageMs: silentMs, departure: record.departure };
    return { type: "entry", ageMs: this.#isLinkedTo(record.signed) ? 0 : silentMs, signed: record.signed };
  }

  onDigest(from: PeerId, ranges: readonly DigestRange[], now: Now): GossipEffect[] {
    this.#counters.digests += 1;
    const answer = answerDigest(this.#catalog, ranges, now);
    const effects: GossipEffect[] = answer.give.map((id) => ({ type: "tell", to: from, id }));
    if (answer.want.length > 0) effects.push({ type: "want", to: from, ids: answer.want });
    if (answer.ranges.length > 0) effects.push({ type: "digest", to: from, ranges: answer.ranges });
    return effects;
  }

  /** Ignores ids that are unknown here. They would pile up for a peer that asks for many and does not read. */
  onWant(from: PeerId, ids: readonly PeerId[], now: Now): GossipEffect[] {
    return ids.flatMap((id) => (this.newsOf(id, now) === undefined ? [] : [{ type: "tell", to: from, id }]));
  }

  // ── News ──

  /**
   * Returns what `take` would do with news, before its signature is verified.
   *
   * @throws DecodeError
   */
  classify(news: UnverifiedNews, now: Now): NewsVerdict {
    if (news.type === "departure") {
      return this.#catalog.evaluateDeparture(news.departure.id, news.departure.startMs, news.ageMs, now);
    }
    if (!isKnownForm(news.bytes)) return "skipped";
    const { id, version } = peekEntry(news.bytes);
    return this.#catalog.classify(id, version, news.signature, news.ageMs, now);
  }

  /**
   * Applies news after `classify`. Verifies signatures only for the verdicts `news` and `self`, because the other ones
   * change nothing.
   * @throws DecodeError
   */
  take(from: PeerId, news: UnverifiedNews, verdict: NewsVerdict, now: Now): GossipEffect[] {
    if (news.type === "entry" && verdict !== "skipped") this.#recordPeerRun(from, news.bytes);
    if (verdict === "news" || verdict === "self") {
      return news.type === "entry" ? this.#onEntry(from, news, now) : this.#onDeparture(from, news, now);
    }
    if (verdict !== "skipped") return this.#onKnownOrOutdatedNews(from, news, verdict, now);
    this.#counters.entriesSkipped += 1;
    return [];
  }

  #onEntry(from: PeerId, news: Extract<UnverifiedNews, { type: "entry" }>, now: Now): GossipEffect[] {
    const signed = this.#prove.entry(news.bytes, news.signature, this.#catalog.network);
    this.#counters.entriesVerified += 1;
    const before = this.#catalog.record(signed.entry.id);
    const isAnnouncement = before?.state === "live" && differOnlyInUpdate(before.signed, signed);
    const result = this.#catalog.merge(signed, news.ageMs, now, this.#init.isNeighbour);
    return this.#onMerged(from, signed.entry.id, result, signed, isAnnouncement);
  }

  #onDeparture(from: PeerId, news: Extract<UnverifiedNews, { type: "departure" }>, now: Now): GossipEffect[] {
    const departure = this.#prove.departure(news.departure);
    const { id, startMs } = departure;
    if (id !== this.#catalog.selfId) {
      return this.#onMerged(from, id, this.#catalog.mergeDeparture(departure, news.ageMs, now), undefined);
    }
    // Another node with our key has left, or an earlier run of this node did while its clock was ahead.
    return [this.#reportDuplicateIdentity({ startMs, updateMs: Number.MAX_SAFE_INTEGER }, undefined)];
  }

  #onMerged(
    from: PeerId,
    id: PeerId,
    result: MergeResult,
    signed: SignedEntry | undefined,
    isAnnouncement = false,
  ): GossipEffect[] {
    const spread: GossipEffect = { type: "spread", id, from, isAnnouncement };
    switch (result.type) {
      case "rejected":
        this.#counters.entriesRejected += 1;
        if (result.reason !== "self" || signed === undefined) return [{ type: "refused", id, reason: result.reason }];
        return [this.#reportDuplicateIdentity(signed.entry.version, signed.entry.addresses)];
      case "noted":
        return [spread];
      case "new": {
        const effects: GossipEffect[] = [spread];
        if (result.evicted !== undefined) effects.push({ type: "left", entry: result.evicted });
        return [...effects, { type: "joined", entry: result.entry }];
      }
      case "updated":
        return [spread, { type: "changed", entry: result.entry }];
      case "left":
        return [spread, { type: "left", entry: result.entry }];
    }
  }

  #onKnownOrOutdatedNews(from: PeerId, news: UnverifiedNews, reason: RejectReason, now: Now): GossipEffect[] {
    const { id } = news.type === "entry" ? peekEntry(news.bytes) : news.departure;
    if (reason === "stale" || reason === "clock-drift") {
      this.#counters.entriesRejected += 1;
      return [{ type: "refused", id, reason }];
    }
    this.#counters.entriesKnown += 1;
    if (reason === "known") return this.#refreshAge(from, id, news.ageMs, now);
    // The sender has an older record, so it gets ours. A peer that restarted with a clock that is behind learns in this
    // way that it must catch up.
    return this.newsOf(id, now) === undefined ? [] : [{ type: "tell", to: from, id }];
  }

  #refreshAge(from: PeerId, id: PeerId, ageMs: number, now: Now): GossipEffect[] {
    this.#catalog.recordAge(id, ageMs, now);
    const record = this.#catalog.record(id);
    // The sender still gets our record in three cases. Each neighbour gets our own entry from us. A neighbour gets its
    // own entry back, since another node may use its key. A neighbour that overestimates the age gets a correction.
    if (record === undefined || id === from || ageMs - this.#catalog.ageMs(record, now) > AGE_TOLERANCE_MS) return [];
    return [{ type: "spare", to: from, id }];
  }

  #reportDuplicateIdentity(above: EntryVersion, addresses: readonly string[] | undefined): GossipEffect {
    this.#counters.identityConflicts += 1;
    return { type: "rival", above, addresses };
  }

  /**
   * Records which run of the neighbour is at the other end. This counts even if the entry is rejected, because the
   * previous run is over in any case.
   */
  #recordPeerRun(from: PeerId, bytes: Uint8Array): void {
    const { id, version } = peekEntry(bytes);
    if (id === from && this.#init.isNeighbour(id)) this.#linkedLives.set(id, version.startMs);
  }

  /** Whether the run that signed this entry is at the other end of a link now. */
  #isLinkedTo({ entry }: SignedEntry): boolean {
    return this.#init.isNeighbour(entry.id) && this.#linkedLives.get(entry.id) === entry.version.startMs;
  }

  // ── Ourselves, and time ──

  /**
   * Changes our own entry in one signed update.
   *
   * @throws `too-large`
   */
  change(content: Partial<LocalContent>, now: Now): GossipEffect[] {
    return this.#setAndSpreadOwnEntry(this.#local.change(now.wallMs, content));
  }

  /** Signs a greater version than `other`, which another node has signed with our key. */
  raiseAbove(other: EntryVersion, now: Now): GossipEffect[] {
    return this.#setAndSpreadOwnEntry(this.#local.raiseAbove(other, now.wallMs));
  }

  /**
   * Records that neighbours are alive, removes expired peers, and corrects our own entry after our clock was set back.
   * Called about once a second.
   */
  sweep(neighbours: readonly PeerId[], now: Now): GossipEffect[] {
    const aheadMs = this.#local.aheadMs(now.wallMs);
    const effects: GossipEffect[] = [];
    if (aheadMs > 0) {
      effects.push(
        { type: "entry-restarted", aheadMs },
        ...this.#setAndSpreadOwnEntry(this.#local.restart(now.wallMs)),
      );
    }
    for (const id of this.#linkedLives.keys()) if (!this.#init.isNeighbour(id)) this.#linkedLives.delete(id);
    for (const id of neighbours) {
      const record = this.#catalog.record(id);
      if (record?.state === "live" && this.#isLinkedTo(record.signed)) this.#catalog.touch(id, now);
    }
    for (const entry of this.#catalog.expire(now)) effects.push({ type: "left", entry });
    return effects;
  }

  #setAndSpreadOwnEntry(signed: SignedEntry): GossipEffect[] {
    const before = this.#catalog.self;
    this.#catalog.setSelf(signed);
    const isAnnouncement = before !== undefined && differOnlyInUpdate(before, signed);
    return [{ type: "spread", id: this.#catalog.selfId, from: undefined, isAnnouncement }];
  }
}
