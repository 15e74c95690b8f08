import { type Env, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Announcement } from "../types.ts";
import type { Item } from "./messages.ts";
import type { DhtRecord } from "./records.ts";

/** Records are renewed every 3 minutes, so clocks may differ by 6 minutes before a live record looks expired. */
const EXPIRY_MS = 10 * 60_000;
/**
 * A record that looks expired is still dialed for this long after it was first read, in case its writer's clock is far
 * behind.
 */
const TRIAL_MS = 60_000;
/** A slot has several values after a collision or a replay. Those with the highest sequence numbers are kept. */
const ENTRIES_PER_SLOT_MAX = 4;

/** An authentic item that this node has read or written. */
export interface SlotEntry extends Item {
  readonly slot: number;
  readonly record: DhtRecord;
  /** When this node first saw it, by its monotonic clock. */
  readonly seenMs: number;
}

export function isSameItem(a: Item, b: Item | undefined): boolean {
  return a.sequence === b?.sequence && Buffer.compare(a.value, b.value) === 0;
}

/** What this node knows about the slots, and which one it may take. It does no I/O. */
export class SlotTable {
  readonly #env: Env;
  /** By slot, with the highest sequence number first. */
  readonly #entries: (readonly SlotEntry[])[] = Array.from({ length: LIMITS.dhtSlots }, () => []);
  /** The records that this node has overwritten. Their nodes may be alive, so they count until they expire. */
  #displaced: readonly SlotEntry[] = [];

  constructor(env: Env) {
    this.#env = env;
  }

  find(slot: number, item: Item): SlotEntry | undefined {
    return this.#entries[slot]?.find((entry) => isSameItem(entry, item));
  }

  add(slot: number, { sequence, value }: Item, record: DhtRecord): SlotEntry {
    const entry = { slot, sequence, value, record, seenMs: this.#env.clock.monotonicMs() };
    const entries = [...(this.#entries[slot] ?? []), entry].sort((a, b) => b.sequence - a.sequence);
    this.#entries[slot] = entries.slice(0, ENTRIES_PER_SLOT_MAX);
    return entry;
  }

  /**
   * Forgets the entries that a complete lookup shows to be overwritten. One that is merely missing stays, because the
   * DHT may have lost it.
   */
  prune(slot: number, returned: ReadonlySet<SlotEntry>): void {
    const highest = Math.max(0, ...[...returned].map(({ sequence }) => sequence));
    const entries = this.#entries[slot] ?? [];
    this.#entries[slot] = entries.filter((entry) => returned.has(entry) || entry.sequence >= highest);
  }

  /** Must be called before the node `id` writes to a slot. */
  keepDisplaced(slot: number, id: PeerId): void {
    const added = this.#occupants(id).filter((entry) => entry.slot === slot);
    this.#displaced = [...new Set([...this.#displaced, ...added])]
      .filter((entry) => this.isFresh(entry))
      .slice(-LIMITS.dhtSlots);
  }

  /** Two nodes that take a slot together choose the same number, so most DHT nodes keep the first write. */
  nextSequence(slot: number): number {
    return (this.#entries[slot]?.[0]?.sequence ?? 0) + 1;
  }

  /** The newest entry of each peer, which may be a withdrawal. */
  newest(): ReadonlyMap<PeerId, SlotEntry> {
    const entries = [...this.#displaced, ...this.#entries.flat()].sort((a, b) => a.record.version - b.record.version);
    return new Map(entries.map((entry) => [entry.record.peer, entry]));
  }

  /** The newest entry of each peer that has not closed, by slot. */
  announced(): readonly SlotEntry[] {
    return [...this.newest().values()].filter(({ record }) => !record.isWithdrawn).sort((a, b) => a.slot - b.slot);
  }

  /** At least the time since this node first saw the entry, so a record from the future expires too. */
  ageMs(entry: SlotEntry): number {
    return Math.max(this.#env.clock.wallMs() - entry.record.wallMs, this.#knownForMs(entry));
  }

  isFresh(entry: SlotEntry): boolean {
    return this.ageMs(entry) < EXPIRY_MS;
  }

  isWorthDialing(entry: SlotEntry): boolean {
    return this.isFresh(entry) || this.#knownForMs(entry) < TRIAL_MS;
  }

  /**
   * Chooses where to write: the slot of this node's previous record, else a random free one. If there is none, it
   * displaces a node that does not answer, and a relay last. A relay displaces any node that is not a relay, so that
   * nodes behind NAT cannot fill all slots.
   */
  choose(
    { id, isRelay }: Pick<Announcement, "id" | "isRelay">,
    candidates: readonly number[],
    isUnreachable: (peer: PeerId) => boolean,
  ): number | undefined {
    const others = this.#occupants(id);
    const without = (entries: readonly SlotEntry[]): readonly number[] =>
      candidates.filter((slot) => !entries.some((entry) => entry.slot === slot));
    const free = without(others);
    const previous = this.newest().get(id)?.slot;
    if (previous !== undefined && free.includes(previous)) return previous;
    const relays = others.filter(({ record }) => record.isRelay);
    const answering = others.filter(({ record }) => !isUnreachable(record.peer));
    const preferences = [free, without([...answering, ...relays]), without(answering), isRelay ? without(relays) : []];
    const choices = preferences.find((slots) => slots.length > 0);
    return choices?.[this.#env.random.below(choices.length)];
  }

  /** The fresh records of other nodes that are still in their slots. */
  #occupants(id: PeerId): readonly SlotEntry[] {
    return this.announced().filter(
      (entry) => entry.record.peer !== id && this.isFresh(entry) && this.find(entry.slot, entry) !== undefined,
    );
  }

  #knownForMs({ seenMs }: SlotEntry): number {
    return this.#env.clock.monotonicMs() - seenMs;
  }
}
