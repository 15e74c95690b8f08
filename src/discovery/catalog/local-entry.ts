import { Buffer } from "node:buffer";
import { LIMITS, mosaikError } from "../../env/index.ts";
import { type Identity, type PeerId, SIGNATURE_BYTES, type UniqueId } from "../../identity/index.ts";
import { compareTickets, encodeEntry, signEntry } from "./entry.ts";
import type { ConsumerCount, EntryVersion, PeerEntry, SignedEntry, Ticket } from "./types.ts";
import { isNewer, nextVersion } from "./version.ts";

/**
 * The part of the local entry that a node may change. The order of addresses is kept. All else is sorted, and
 * duplicates are dropped.
 */
export interface LocalContent {
  /** The node's display name. */
  readonly name: string;
  readonly addresses: readonly string[];
  readonly tags: readonly string[];
  readonly attributes: Readonly<Record<string, string>>;
  readonly groups: readonly UniqueId[];
  readonly passiveGroups?: readonly UniqueId[];
  readonly unjoinedStores?: readonly string[];
  readonly streams: readonly UniqueId[];
  readonly consumers?: readonly ConsumerCount[];
  readonly services?: readonly UniqueId[];
  readonly multiplexesServices?: boolean;
  readonly isRelay?: boolean;
  readonly relays?: readonly PeerId[];
  readonly tickets: readonly Ticket[];
}

const EMPTY: LocalContent = {
  name: "",
  addresses: [],
  tags: [],
  attributes: {},
  groups: [],
  streams: [],
  tickets: [],
};

/**
 * No rule can see these fields. They are dropped in this order if the entry needs their space, so they never make a
 * change fail.
 */
export const BEST_EFFORT_FIELDS = ["passiveGroups", "consumers", "unjoinedStores"] as const;

/** This node's own entry. Each change is signed with a strictly greater version. */
export class LocalEntry {
  readonly #identity: Identity;
  #signed: SignedEntry;
  /**
   * The latest start reported by another run with our key. Peers may hold its entry, and reject ours if it started
   * earlier.
   */
  #rivalStartMs = 0;

  /** @throws `too-large` */
  constructor(init: {
    readonly identity: Identity;
    readonly network: UniqueId;
    readonly startMs: number;
    readonly content?: Partial<LocalContent>;
  }) {
    this.#identity = init.identity;
    const entry: PeerEntry = {
      network: init.network,
      id: init.identity.peerId,
      version: { startMs: init.startMs, updateMs: init.startMs },
      ...canonical({ ...EMPTY, ...init.content }),
    };
    this.#signed = this.#signWithinSizeLimit(entry);
  }

  get signed(): SignedEntry {
    return this.#signed;
  }

  get entry(): PeerEntry {
    return this.#signed.entry;
  }

  /** @throws `too-large` if the whole entry would exceed `LIMITS.entryBytesMax`. The entry is unchanged then. */
  change(wallMs: number, change: Partial<LocalContent>): SignedEntry {
    const { entry } = this;
    const content = canonical({ ...entry, ...change });
    this.#signed = this.#signWithinSizeLimit({
      network: entry.network,
      id: entry.id,
      version: nextVersion(entry.version, wallMs),
      ...content,
    });
    return this.#signed;
  }

  /** How far our version is ahead of our clock. 0 if peers accept that, or if `restart` would not help. */
  aheadMs(wallMs: number): number {
    const { startMs, updateMs } = this.entry.version;
    const aheadMs = Math.max(startMs, updateMs) - wallMs;
    // Peers' clocks differ too, so this node tolerates half of what they accept.
    if (aheadMs <= LIMITS.clockDriftMsMax / 2) return 0;
    // Peers reject a run that starts before another run with our key, so we keep our version for as long as they accept
    // it.
    return aheadMs > LIMITS.clockDriftMsMax || wallMs > this.#rivalStartMs ? aheadMs : 0;
  }

  /**
   * Restarts the version at the current time, after our clock was set back. Peers reject entries that are signed in
   * their future.
   */
  restart(wallMs: number): SignedEntry {
    this.#signed = this.#signWithinSizeLimit({ ...this.entry, version: { startMs: wallMs, updateMs: wallMs } });
    return this.#signed;
  }

  /** Makes our version greater than `other`, which another run under our key has signed. */
  raiseAbove(other: EntryVersion, wallMs: number): SignedEntry {
    const { entry } = this;
    this.#rivalStartMs = Math.max(this.#rivalStartMs, other.startMs);
    const startMs = isNewer(other, entry.version) ? other.startMs + 1 : entry.version.startMs;
    this.#signed = this.#signWithinSizeLimit({ ...entry, version: nextVersion({ ...entry.version, startMs }, wallMs) });
    return this.#signed;
  }

  #signWithinSizeLimit(entry: PeerEntry): SignedEntry {
    const signed = signEntry(Object.freeze(entry), this.#identity);
    if (signed.bytes.length + SIGNATURE_BYTES > LIMITS.entryBytesMax) {
      for (const field of BEST_EFFORT_FIELDS) {
        const { [field]: dropped, ...rest } = entry;
        if (dropped !== undefined) return this.#signWithinSizeLimit(rest);
      }
      throw mosaikError(
        "too-large",
        "this node's catalog entry is too large; use fewer or smaller tags, attributes or tickets",
        {
          details: { bytesMax: LIMITS.entryBytesMax },
        },
      );
    }
    return signed;
  }
}

/** Whether two entries of one peer have the same content. Their versions may differ. */
export function isSameContent(a: PeerEntry, b: PeerEntry): boolean {
  return a === b || Buffer.compare(encodeEntry({ ...a, version: b.version }), encodeEntry(b)) === 0;
}

function canonical(content: LocalContent): LocalContent {
  const keys = Object.keys(content.attributes).sort();
  const services = sortedSet(content.services ?? []);
  const consumers = [...(content.consumers ?? [])].sort((a, b) => (a.stream < b.stream ? -1 : 1));
  const passiveGroups = sortedSet(content.passiveGroups ?? []);
  const unjoinedStores = sortedSet(content.unjoinedStores ?? []);
  const relays = sortedSet(content.relays ?? []);
  return {
    name: content.name,
    addresses: [...new Set(content.addresses)],
    tags: sortedSet(content.tags),
    attributes: Object.freeze(Object.fromEntries(keys.map((key) => [key, content.attributes[key] ?? ""]))),
    groups: sortedSet(content.groups),
    ...(passiveGroups.length === 0 ? {} : { passiveGroups }),
    ...(unjoinedStores.length === 0 ? {} : { unjoinedStores }),
    streams: sortedSet(content.streams),
    ...(consumers.length === 0 ? {} : { consumers }),
    ...(services.length === 0 ? {} : { services, multiplexesServices: true }),
    ...(content.isRelay === true ? { isRelay: true } : {}),
    ...(relays.length === 0 ? {} : { relays }),
    tickets: sortedTickets(content.tickets),
  };
}

function sortedSet<T extends string>(items: readonly T[]): readonly T[] {
  return [...new Set(items)].sort();
}

/** The tickets as they are sent: sorted, without duplicates, and without `expires`. */
export function sortedTickets(tickets: readonly Ticket[]): readonly Ticket[] {
  const sorted = tickets.map((ticket) => ({ class: ticket.class, data: ticket.data })).sort(compareTickets);
  return sorted.filter((ticket, index) => {
    const previous = sorted[index - 1];
    return previous === undefined || compareTickets(previous, ticket) !== 0;
  });
}
