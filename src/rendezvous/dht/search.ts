import type { FoundAddress } from "../../discovery/index.ts";
import { backoffMs, Scope, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Announcement, Search, SearchOptions } from "../types.ts";
import { DhtClient, READ_BACK_MS, type Read, type SlotRead, type SlotWrite } from "./client.ts";
import type { Holder } from "./lookup.ts";
import { RESTORE_MS, RecordWatch } from "./record-watch.ts";
import { type DhtRecord, fittingAddresses } from "./records.ts";
import { isSameItem, type SlotEntry, SlotTable } from "./slots.ts";

const RENEW_MS = 3 * 60_000;
/** By then a node whose record was overwritten has noticed it, and has written a new one. */
const REPAIR_MS = RENEW_MS + 60_000;
/**
 * The least time between two reads: a twelfth of the time since the records last changed, within these bounds. Reading
 * less often delays no node that can dial this one, and no other node forms a group meanwhile, because it sees this
 * node's record.
 */
const READ_MS = { min: 5_000, max: 60_000, quietShare: 12 };
const RETRY_MS = { firstMs: 2_000, maxMs: 60_000 };
/** A private DHT that is down may return empty at a new address, and must have the record again within `RESTORE_MS`. */
const OUTAGE_RETRY_MS = { firstMs: 2_000, maxMs: 5_000 };
/**
 * A displaced node waits this long before it displaces another, because nodes that cannot reach each other would never
 * stop.
 */
const DISPLACE_PAUSE_MS = 60_000;
const LOST_WRITES_MAX = 3;
const FOUND_PEERS_MAX = 16;

/** This node's last write. */
interface Claim {
  readonly entry: SlotEntry;
  /** The holders' tokens let `close` write without a lookup. */
  holders: readonly Holder[];
  /** No read has checked it yet. */
  isNew: boolean;
}

/** A record as `mosaik dht` lists it. */
export interface ListedRecord extends Pick<DhtRecord, "peer" | "addresses"> {
  readonly slot: number;
  readonly ageMs: number;
}

/**
 * Runs rounds, one at a time: read all slots, then write this node's record if that is due.
 *
 * A node settles only if a complete read that started after its write shows its own record and no other. Of two nodes,
 * the one that wrote later therefore sees the other, unless it has overwritten the other's record. Only a late write
 * can do that unnoticed, so its writer waits.
 */
export class DhtSearch implements Search {
  found: readonly FoundAddress[] = [];
  problem: string | undefined;
  readonly #options: SearchOptions;
  readonly #scope: Scope;
  readonly #slots: SlotTable;
  readonly #client: DhtClient;
  readonly #watch: RecordWatch;
  #claim: Claim | undefined;
  /** The last read was complete. If this node announces itself, that read also showed its record and no other. */
  #isConfirmed = false;
  /** After a write that may have been late, only a read that starts at this time or later confirms. */
  #doubtEndsMs = Number.NEGATIVE_INFINITY;
  /** A private DHT may have just restarted, so only a read that starts at this time or later confirms. */
  #restoredMs = Number.NEGATIVE_INFINITY;
  /** When a read last showed this node's record. */
  #heldMs = Number.NEGATIVE_INFINITY;
  /** The watch has noticed a change since the last round started. */
  #isReadOutdated = false;
  #hasRead = false;
  #failedReads = 0;
  /** Writes in a row that the DHT did not keep, although no other node took the slot. */
  #lostWrites = 0;
  /** The next round. Undefined during a round. */
  #next: { readonly atMs: number; readonly timer: Timer } | undefined;
  /** Neither `look` nor `refresh` starts a round before this time. */
  #earliestMs = 0;
  #readMs = 0;
  #changedMs: number;
  #reported = "";
  #closing: Promise<void> | undefined;

  constructor(options: SearchOptions) {
    this.#options = options;
    this.#scope = new Scope(options.env, options.onBug);
    this.#slots = new SlotTable(options.env);
    this.#client = new DhtClient(options, this.#slots);
    this.#watch = new RecordWatch(this.#scope, this.#client, (isLost) => this.#onHolderChange(isLost));
    this.#changedMs = this.#nowMs();
    this.#scheduleRound(this.#nowMs());
  }

  get isSettled(): boolean {
    if (!this.#isConfirmed) return false;
    if (this.#options.announcement() === undefined) return true;
    // The record of a suspended process expires before its next round.
    return this.#claim !== undefined && this.#slots.isFresh(this.#claim.entry) && this.#isAlone();
  }

  get records(): readonly ListedRecord[] {
    return this.#otherNodes().map((entry) => {
      const { peer, addresses } = entry.record;
      return { slot: entry.slot, peer, addresses, ageMs: Math.round(this.#slots.ageMs(entry)) };
    });
  }

  look(): void {
    const quietMs = (this.#readMs - this.#changedMs) / READ_MS.quietShare;
    this.#scheduleRoundEarlier(this.#readMs + Math.min(READ_MS.max, Math.max(READ_MS.min, quietMs)));
  }

  refresh(): void {
    const self = this.#options.announcement();
    if (self !== undefined && this.#claim !== undefined && this.#isOwnRecordOutdated(this.#claim.entry, self))
      this.#scheduleRoundEarlier(0);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async retire(): Promise<void> {
    await Promise.all([this.#scope.close(), this.#withdrawRecord("urgent")]);
    this.#claim = undefined;
    await this.close();
  }

  async #close(): Promise<void> {
    const ended = this.#scope.close();
    await this.#withdrawRecord("immediate");
    await Promise.all([this.#client.close(), ended]);
  }

  async #withdrawRecord(priority: "urgent" | "immediate"): Promise<void> {
    if (this.#claim === undefined) return this.#client.close();
    const { entry, holders } = this.#claim;
    const record = this.#recordOf({ id: entry.record.peer, addresses: [], isRelay: false });
    await this.#client.withdraw(entry, holders, { ...record, isWithdrawn: true }, priority);
  }

  #onHolderChange(isLost: boolean): void {
    if (isLost) this.#waitForRestores();
    this.#isReadOutdated = true;
    this.#scheduleRoundEarlier(0);
    this.#reportFoundNodes();
  }

  /**
   * This node's record shows how long the DHT has kept its data, so the wait starts again whenever the record was
   * missing.
   */
  #waitForRestores(): void {
    this.#isConfirmed = false;
    this.#restoredMs = this.#nowMs() + RESTORE_MS;
  }

  #scheduleRound(atMs: number): void {
    this.#next?.timer.cancel();
    const timer = this.#scope.after(Math.max(0, atMs - this.#nowMs()), () => {
      this.#next = undefined;
      this.#scope.spawn((signal) => this.#runRound(signal));
    });
    this.#next = { atMs, timer };
  }

  #scheduleRoundEarlier(wantedMs: number): void {
    const atMs = Math.max(wantedMs, this.#earliestMs);
    if (this.#next !== undefined && atMs < this.#next.atMs) this.#scheduleRound(atMs);
  }

  async #runRound(signal: AbortSignal): Promise<void> {
    this.#readMs = this.#nowMs();
    this.#isReadOutdated = false;
    const read = await this.#client.read(signal, () => this.#reportFoundNodes());
    signal.throwIfAborted();
    const self = this.#options.announcement();
    const held = this.#updateOwnSlotClaim(read);
    const isTrusted = read.problem === undefined && this.#readMs >= Math.max(this.#doubtEndsMs, this.#restoredMs);
    this.#isConfirmed = isTrusted && (self === undefined || (held !== undefined && this.#isAlone()));
    this.#hasRead ||= read.problem === undefined;
    this.#failedReads = read.problem === undefined ? 0 : this.#failedReads + 1;
    this.problem = this.#problemOf(read);
    const sent = self === undefined ? undefined : this.#writeOwnRecord(self, read, held);
    this.#reportFoundNodes();
    if ((await sent)?.mayBeLate) this.#doubtEndsMs = this.#nowMs() + REPAIR_MS;
    if (sent !== undefined && held === undefined && this.#client.isPrivate) this.#waitForRestores();
    this.#scheduleNextRound(read, sent !== undefined);
  }

  #scheduleNextRound(read: Read, hasWritten: boolean): void {
    const isOutage = this.#client.isPrivate && read.slots.every(({ holders }) => holders.length === 0);
    const failures = Math.max(this.#failedReads, this.#lostWrites);
    const retryMs =
      failures === 0 ? 0 : backoffMs(failures, isOutage ? OUTAGE_RETRY_MS : RETRY_MS, this.#options.env.random);
    // An earlier read would use up the budget of the one that can confirm.
    const isWaiting = failures === 0 && this.#readMs < this.#restoredMs && this.#isAlone();
    const confirmMs = isWaiting ? Math.max(1, this.#restoredMs - this.#nowMs()) : 0;
    const waitMs = Math.max(retryMs, hasWritten ? READ_BACK_MS : confirmMs);
    const ageMs = this.#claim === undefined ? 0 : this.#slots.ageMs(this.#claim.entry);
    this.#earliestMs = Math.max(this.#nowMs() + waitMs, waitMs > 0 ? 0 : this.#readMs + READ_MS.min);
    this.#scheduleRound(
      waitMs > 0 || this.#isReadOutdated ? this.#earliestMs : this.#nowMs() + Math.max(READ_MS.min, RENEW_MS - ageMs),
    );
  }

  /** Returns the read of this node's slot, if the node still holds it. */
  #updateOwnSlotClaim(read: Read): SlotRead | undefined {
    const claim = this.#claim;
    const own = read.slots.find(({ slot, holders }) => holders.length > 0 && slot === claim?.entry.slot);
    if (claim === undefined || own === undefined) return undefined;
    const { entry } = claim;
    const isTaken = [...own.entries].some((other) => other.sequence >= entry.sequence && !isSameItem(other, entry));
    const copies = own.holders.filter(({ item }) => isSameItem(entry, item));
    // An incomplete read confirms nothing, so there it only matters whether writing again would help.
    const isStored = own.isComplete ? copies.length >= own.quorum : 2 * copies.length > own.holders.length;
    if (claim.isNew) this.#lostWrites = isStored || isTaken ? 0 : this.#lostWrites + 1;
    claim.isNew = false;
    claim.holders = own.holders;
    // A replay can bring back a newer record from a previous process with this id, which would hide the current one
    // from readers.
    const isNewest = isSameItem(entry, this.#slots.newest().get(entry.record.peer));
    if (!isStored || !isNewest || isTaken) return undefined;
    this.#heldMs = this.#nowMs();
    if (this.#client.isPrivate) this.#watch.watch(entry, copies);
    else this.#watch.stop();
    return own;
  }

  /**
   * Renews the record or takes a slot.
   *
   * @returns undefined if nothing was written
   */
  #writeOwnRecord(self: Announcement, read: Read, held: SlotRead | undefined): SlotWrite["sent"] | undefined {
    const previous = this.#claim?.entry;
    if (held !== undefined && previous !== undefined && !this.#isOwnRecordOutdated(previous, self)) return undefined;
    const complete = read.slots.filter(({ isComplete }) => isComplete);
    // Publishing needs no majority, because one copy lets other nodes find this one.
    const usable = (complete.length > 0 ? complete : read.slots)
      .filter(({ holders }) => holders.length > 0)
      .map(({ slot }) => slot);
    const mayDisplace = this.#nowMs() - this.#heldMs >= DISPLACE_PAUSE_MS;
    const isUnreachable = (peer: PeerId): boolean => mayDisplace && this.#options.isUnreachable?.(peer) === true;
    // The holders of a slot may drop writes, so another slot is tried first.
    const untried = usable.filter((slot) => this.#lostWrites === 0 || slot !== previous?.slot);
    const slot =
      held?.slot ?? this.#slots.choose(self, untried, isUnreachable) ?? this.#slots.choose(self, usable, isUnreachable);
    const place = read.slots.find((one) => one.slot === slot);
    if (place === undefined) {
      if (read.problem === undefined) [this.#claim, this.#lostWrites] = [undefined, 0];
      return undefined;
    }
    if (held === undefined) this.#slots.keepDisplaced(place.slot, self.id);
    const { entry, sent } = this.#client.write(place, this.#recordOf(self));
    this.#claim = { entry, holders: place.holders, isNew: true };
    this.#watch.onWrite(entry);
    return sent;
  }

  #recordOf({ id, addresses, isRelay }: Omit<Announcement, "localAddresses">): DhtRecord {
    const wallMs = Math.max(0, this.#options.env.clock.wallMs());
    const version = Math.max(wallMs, (this.#slots.newest().get(id)?.record.version ?? 0) + 1);
    return { peer: id, version, wallMs, isRelay, isWithdrawn: false, addresses: fittingAddresses(addresses) };
  }

  #isOwnRecordOutdated(entry: SlotEntry, self: Announcement): boolean {
    const hasMoved = entry.record.addresses.join() !== fittingAddresses(self.addresses).join();
    return hasMoved || this.#slots.ageMs(entry) >= RENEW_MS;
  }

  /** One incomplete read after a complete one is normal in the public DHT. */
  #problemOf(read: Read): string | undefined {
    if (this.#failedReads > (this.#hasRead ? 1 : 0)) return read.problem;
    if (this.#lostWrites < LOST_WRITES_MAX) return undefined;
    const { writeError } = this.#client;
    return `the DHT answers, but does not store this node's record${writeError === undefined ? "" : ` (${writeError})`}: use a DHT whose nodes support BEP 44`;
  }

  #otherNodes(): readonly SlotEntry[] {
    const id = this.#options.announcement()?.id;
    return this.#slots.announced().filter(({ record }) => record.peer !== id);
  }

  #isAlone(): boolean {
    return !this.#otherNodes().some((entry) => this.#slots.isFresh(entry));
  }

  #reportFoundNodes(): void {
    const found = this.#otherNodes()
      .filter((entry) => this.#slots.isWorthDialing(entry))
      .sort((a, b) => this.#slots.ageMs(a) - this.#slots.ageMs(b))
      .slice(0, FOUND_PEERS_MAX)
      .flatMap(({ record }) => record.addresses.map((address) => ({ id: record.peer, address })));
    const addresses = found.map(({ id, address }) => `${id}@${address}`).sort();
    const state = [this.isSettled, this.problem, ...addresses].join();
    if (state === this.#reported) return;
    this.#reported = state;
    this.#changedMs = this.#nowMs();
    this.found = found;
    this.#options.onChange();
  }

  #nowMs(): number {
    return this.#options.env.clock.monotonicMs();
  }
}
