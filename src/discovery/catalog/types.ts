import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { Address } from "../../transport/index.ts";

/** The version of a peer's entry, by the wall clock of that peer. A later start wins over any update. */
export interface EntryVersion {
  /** When this run of the peer started. */
  readonly startMs: number;
  /** Grows with each change of the entry. */
  readonly updateMs: number;
}

/** A credential that a peer presents to other peers. Validators of the same `class` check it. */
export interface Ticket {
  readonly class: UniqueId;
  /** At most `LIMITS.ticketBytesMax`. */
  readonly data: Uint8Array;
  /**
   * When the ticket expires, so that its holder can renew it in time. Not sent to peers: their validators read the
   * expiry from `data`.
   */
  readonly expires?: Date | undefined;
}

/** How many consumers of a stream a peer has open. */
export interface ConsumerCount {
  readonly stream: UniqueId;
  readonly count: number;
}

/** What a peer advertises about itself. */
export interface PeerEntry {
  readonly network: UniqueId;
  readonly id: PeerId;
  readonly version: EntryVersion;
  /** The node's display name. Empty if the node has none. */
  readonly name: string;
  /** Others dial them in this order. */
  readonly addresses: readonly Address[];
  /** Sorted. */
  readonly tags: readonly string[];
  /** Keys sorted. */
  readonly attributes: Readonly<Record<string, string>>;
  /** The groups that the peer is in, sorted. */
  readonly groups: readonly UniqueId[];
  /**
   * Those of `groups` that the peer only observes, or is still waiting to form or join. Best effort, like `consumers`.
   */
  readonly passiveGroups?: readonly UniqueId[];
  /**
   * Groups that the peer has on disk but has not joined, as the first eight digits of their ids, sorted. Best effort,
   * like `consumers`.
   */
  readonly unjoinedStores?: readonly string[];
  /** The streams that the peer produces, sorted. */
  readonly streams: readonly UniqueId[];
  /**
   * The streams that the peer consumes, sorted. The list may be outdated or incomplete, and is missing if it is empty.
   */
  readonly consumers?: readonly ConsumerCount[];
  /** The services that the peer serves, sorted. Missing if there are none. */
  readonly services?: readonly UniqueId[];
  /** Set if the peer accepts the links of its services on one multiplexed connection. 0.13.0 checks it. */
  readonly multiplexesServices?: boolean;
  /** Set if the peer relays connections for others. */
  readonly isRelay?: boolean;
  /** The relays through which the peer can be reached, sorted. Missing if there are none. */
  readonly relays?: readonly PeerId[];
  /** Sorted by class, then data. */
  readonly tickets: readonly Ticket[];
}

/**
 * An entry with the exact bytes that its peer signed.
 *
 * Only `signEntry` and `decodeSignedEntry` create one, and the latter verifies the signature, so a `SignedEntry` is
 * always validly signed.
 */
export interface SignedEntry {
  readonly entry: PeerEntry;
  readonly bytes: Uint8Array;
  readonly signature: Uint8Array;
}

/**
 * A peer's signed statement that it has left: its run that started at `startMs`, and every earlier run, is over.
 * `checkDeparture` verifies it.
 */
export interface Departure {
  readonly network: UniqueId;
  readonly id: PeerId;
  readonly startMs: number;
  readonly signature: Uint8Array;
}

/** A change of what is known about another peer. */
export interface DirectoryChange {
  readonly type: "joined" | "changed" | "left";
  /** The peer's newest entry. For `left`, the last one that was known. */
  readonly entry: PeerEntry;
}
