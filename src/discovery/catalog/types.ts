import type { PeerId, UniqueId } from "../../identity/index.ts";
import type { Address } from "../../transport/index.ts";

/** The version of a peer's entry, by the wall clock of that peer. A later start wins over any update. */
export interface EntryVersion {
  /** When this run of the peer began. */
  readonly startMs: number;
  /** Grows with each change of the entry. */
  readonly updateMs: number;
}

/** Bytes by which a peer proves a right to other peers. Validators of the same `class` judge them. */
export interface Ticket {
  readonly class: UniqueId;
  /** At most `LIMITS.ticketBytesMax`. */
  readonly data: Uint8Array;
  /** When the ticket ends. The node that shows it gets the next one in time. Peers are not told: their validators read it from `data`. */
  readonly expires?: Date | undefined;
}

/** What a peer tells the network about itself. */
export interface PeerEntry {
  readonly network: UniqueId;
  readonly id: PeerId;
  readonly version: EntryVersion;
  /** The node's name for people. Empty if the node has none, and for a 0.1.0 node. */
  readonly name: string;
  /** Others dial them in this order. */
  readonly addresses: readonly Address[];
  /** Sorted. */
  readonly tags: readonly string[];
  /** Keys sorted. */
  readonly attributes: Readonly<Record<string, string>>;
  /** The groups that the peer is in, sorted. */
  readonly groups: readonly UniqueId[];
  /** The streams that the peer produces, sorted. */
  readonly streams: readonly UniqueId[];
  /** Sorted by class, then data. */
  readonly tickets: readonly Ticket[];
}

/**
 * An entry with the exact bytes that its peer signed.
 *
 * Only `signEntry` and `decodeSignedEntry` make one, and the latter verifies the signature. So the signature of a `SignedEntry` always holds.
 */
export interface SignedEntry {
  readonly entry: PeerEntry;
  readonly bytes: Uint8Array;
  readonly signature: Uint8Array;
}

/** A peer's signed statement that it has left: its run that began at `startMs`, and every earlier run, is over. `checkDeparture` verifies it. */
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
