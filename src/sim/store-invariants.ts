import {
  ENTRY_COMMANDS,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  type MonitorSource,
  votersOf,
} from "../groups/index.ts";
import { UniqueId } from "../identity/index.ts";
import type { Entry, MemberId } from "../raft/index.ts";
import type { IncarnationId } from "../storage/index.ts";

export type StoreInvariantName =
  /** A store only ever belongs to one incarnation. */
  | "store-bound-once"
  /** An incarnation opens only after all initial members have stored it. */
  | "genesis-before-open"
  /** No command precedes the opening of its incarnation. */
  | "open-before-commands"
  /** A store that holds a command is never abandoned automatically. */
  | "open-store-stays";

/** Reports a broken invariant of how groups form and end, and ends the run. */
export type Broken = (invariant: StoreInvariantName, message: string) => never;

/** Facts about the beginning of one incarnation. */
interface IncarnationStart {
  /** Members whose logs ever held the genesis entry. Those of `openHolders` held the first *open* entry. */
  readonly holders: Set<MemberId>;
  readonly openHolders: Set<MemberId>;
  isEstablished: boolean;
}

interface StoreFacts {
  readonly incarnation: IncarnationId;
  /** Indexes of the *open* entries in the log. */
  opens: number[];
  commands: number;
  voters: readonly MemberId[];
}

/**
 * Checks how incarnations form and end (`docs/internals/membership.md`):
 *
 * - A store belongs to one incarnation forever.
 * - All initial members hold the genesis entry before the first *open* entry is made, and hold that one before the
 *   second is made.
 * - An incarnation takes no commands before its second *open* entry.
 * - A member never discards a store that holds a command.
 */
export class StoreInvariants {
  readonly #broken: Broken;
  readonly #bound = new Map<MemberId, IncarnationId>();
  readonly #stores = new Map<MemberId, StoreFacts>();
  readonly #recovered = new Set<IncarnationId>();
  readonly #beginnings = new Map<IncarnationId, IncarnationStart>();

  constructor(broken: Broken) {
    this.#broken = broken;
  }

  /** True once the second *open* entry was made. From then on the incarnation may take commands. */
  isEstablished(incarnation: IncarnationId): boolean {
    return this.#beginnings.get(incarnation)?.isEstablished === true;
  }

  /** @param snapshotIndex - the index of the store's snapshot, if it has one */
  onStart(
    name: string,
    { member, incarnation }: MonitorSource,
    entries: readonly Entry[],
    snapshotIndex?: number,
  ): void {
    if (incarnation === undefined) return;
    const before = this.#bound.get(member) ?? incarnation;
    this.#bound.set(member, before);
    if (before !== incarnation) {
      const [one, two] = [before, incarnation].map((id) => UniqueId.short(id));
      this.#broken("store-bound-once", `${name} was bound to incarnation ${one}, and now to ${two}`);
    }
    const store: StoreFacts = { incarnation, opens: [], commands: 0, voters: [] };
    this.#stores.set(member, store);
    if (snapshotIndex === undefined) return this.onAppend(name, member, entries);
    // The log may go back to the first *open* entry. That entry was checked when it was appended.
    this.onSnapshot(member, snapshotIndex);
    store.commands += entries.filter(({ kind }) => kind === ENTRY_COMMANDS || kind === ENTRY_SESSION).length;
    for (const entry of entries) store.voters = votersOf(entry) ?? store.voters;
  }

  /** A snapshot at index 1 is a restored backup, which holds no command of this incarnation. Any other one may. */
  onSnapshot(member: MemberId, index: number): void {
    const store = this.#stores.get(member);
    if (store === undefined) return;
    store.opens = [0, 0];
    if (index > 1) store.commands++;
  }

  onAppend(name: string, member: MemberId, entries: readonly Entry[]): void {
    const store = this.#stores.get(member);
    if (store === undefined) return;
    for (const entry of entries) {
      store.voters = votersOf(entry) ?? store.voters;
      if (entry.kind === ENTRY_GENESIS) this.#incarnationStartOf(store).holders.add(member);
      else if (entry.kind === ENTRY_OPEN) this.#checkOpenEntry(name, member, store, entry);
      else if (entry.kind === ENTRY_COMMANDS || entry.kind === ENTRY_SESSION)
        this.#checkCommandEntry(name, store, entry);
    }
  }

  /** Another incarnation has the data of this one, so the members of this one may start over there. */
  onRecover(former: IncarnationId): void {
    this.#recovered.add(former);
  }

  onTruncate(member: MemberId, from: number): void {
    const store = this.#stores.get(member);
    if (store !== undefined) store.opens = store.opens.filter((index) => index < from);
  }

  /**
   * Checks a store that was discarded under the rules of provisional incarnations. A member that leaves the group may
   * do anything with its store.
   */
  onSetAside(name: string, { member }: MonitorSource): void {
    const store = this.#stores.get(member);
    this.#stores.delete(member);
    if (store === undefined || store.commands === 0 || this.#recovered.has(store.incarnation)) return;
    this.#broken("open-store-stays", `${name} discarded a store that held commands`);
  }

  #checkOpenEntry(name: string, member: MemberId, store: StoreFacts, { index }: Entry): void {
    const beginning = this.#incarnationStartOf(store);
    const isFirst = store.opens.length === 0;
    store.opens.push(index);
    // The member that makes this *open* entry holds the required entry itself.
    const required = isFirst ? beginning.holders : beginning.openHolders;
    const missing = store.voters.filter((voter) => voter !== member && !required.has(voter));
    if (isFirst) beginning.openHolders.add(member);
    if (!isFirst) beginning.isEstablished = true;
    if (missing.length === 0) return;
    const what = isFirst ? "the genesis" : "the first open entry";
    this.#broken(
      "genesis-before-open",
      `${name} has open entry ${index}, though ${missing.length} voters never held ${what}`,
    );
  }

  #checkCommandEntry(name: string, store: StoreFacts, { index }: Entry): void {
    store.commands++;
    if (store.opens.length >= 2) return;
    this.#broken(
      "open-before-commands",
      `${name} has a command at ${index}, in an incarnation that is not permanently open`,
    );
  }

  #incarnationStartOf({ incarnation }: StoreFacts): IncarnationStart {
    let beginning = this.#beginnings.get(incarnation);
    if (beginning === undefined) {
      beginning = { holders: new Set(), openHolders: new Set(), isEstablished: false };
      this.#beginnings.set(incarnation, beginning);
    }
    return beginning;
  }
}
