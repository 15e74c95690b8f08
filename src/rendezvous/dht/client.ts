import { assert, LIMITS } from "../../env/index.ts";
import type { SearchOptions } from "../types.ts";
import { type Holder, type LookupResult, Neighborhood } from "./lookup.ts";
import type { Item } from "./messages.ts";
import { Queries } from "./queries.ts";
import { type DhtRecord, SlotKeys } from "./records.ts";
import { type DhtEntrance, enter } from "./routers.ts";
import type { SlotEntry, SlotTable } from "./slots.ts";

/** `Rendezvous.close` must resolve within 700 ms. */
const WITHDRAW_MS = 500;
/** Of the closest nodes of all slots together, this share must answer. Even a healthy public DHT has many dead contacts. */
const ANSWERING_SHARE_MIN = { private: 0.5, public: 0.4 };

export interface SlotRead extends LookupResult {
  readonly slot: number;
  /** The authentic items that any node returned. */
  readonly entries: ReadonlySet<SlotEntry>;
}

export interface Read {
  readonly slots: readonly SlotRead[];
  /** Why the read is incomplete. Undefined if it is complete. */
  readonly problem: string | undefined;
}

/** Reads and writes the slots of one network, and keeps `SlotTable` up to date. */
export class DhtClient {
  readonly #options: SearchOptions;
  readonly #slots: SlotTable;
  readonly #queries: Queries;
  readonly #places: readonly { readonly keys: SlotKeys; readonly neighborhood: Neighborhood }[];
  /** Undefined at first and after an incomplete read. Only then are the routers asked. */
  #entrance: DhtEntrance | undefined;
  /** The holders of all slots in the last read. A lookup that ran out of live contacts continues with them the next time. */
  #responsive: readonly Holder[] = [];

  constructor(options: SearchOptions, slots: SlotTable) {
    this.#options = options;
    this.#slots = slots;
    this.#queries = new Queries(options.env, options.datagrams, options.onBug);
    this.#places = Array.from({ length: LIMITS.dhtSlots }, (_, slot) => {
      const keys = new SlotKeys(options.key, slot);
      return { keys, neighborhood: new Neighborhood(keys.target) };
    });
  }

  /** Looks up all slots. @param onEntry - called as soon as a new record arrives */
  async read(signal: AbortSignal, onEntry: () => void): Promise<Read> {
    const queries = this.#queries;
    try {
      await queries.open();
    } catch (cause) {
      return { slots: [], problem: `it cannot open a UDP socket (${String(cause)})` };
    }
    signal.throwIfAborted();
    const entrance = this.#entrance ?? (await enter(this.#options, queries, signal));
    signal.throwIfAborted();
    const contacts = [...entrance.contacts, ...this.#responsive];
    const context = { queries, entrance: { ...entrance, contacts }, signal, clock: this.#options.env.clock };
    const lookups = this.#places.map(async ({ keys, neighborhood }, slot): Promise<SlotRead> => {
      const entries = new Set<SlotEntry>();
      const onItem = (item: Item): void => {
        const known = this.#slots.find(slot, item);
        if (known !== undefined) return void entries.add(known);
        const record = keys.open(item);
        if (record === undefined) return;
        entries.add(this.#slots.add(slot, item, record));
        onEntry();
      };
      const result = await neighborhood.lookUp({ ...context, onItem });
      if (result.isComplete) this.#slots.prune(slot, entries);
      return { ...result, slot, entries };
    });
    const slots = await Promise.all(lookups);
    const problem = problemOf(entrance, slots);
    this.#responsive = slots.flatMap(({ holders }) => holders);
    this.#entrance = problem === undefined ? entrance : undefined;
    // One failed lookup is no reason to repeat the work of the others.
    const failed = slots.filter(({ isComplete }) => !isComplete);
    for (const { slot } of problem !== undefined && failed.length === 0 ? slots : failed)
      this.#places[slot]?.neighborhood.distrust();
    return { slots, problem };
  }

  /** Sends a record to the holders of a slot. Only a later read shows whether they stored it, because nodes also acknowledge writes that they ignore. */
  write(
    { slot, holders }: SlotRead,
    record: DhtRecord,
  ): { readonly entry: SlotEntry; readonly sent: Promise<unknown> } {
    return this.#put(slot, this.#slots.nextSequence(slot), record, holders, ({ item }) => item?.sequence);
  }

  /** Ends all lookups, and replaces this node's entry with `record` on the holders that still have it. */
  async withdraw(own: SlotEntry, holders: readonly Holder[], record: DhtRecord): Promise<void> {
    this.#queries.cancel();
    const timer = this.#options.env.after(WITHDRAW_MS, () => this.#queries.cancel());
    await this.#put(own.slot, own.sequence + 1, record, holders, () => own.sequence).sent;
    timer.cancel();
  }

  close(): Promise<void> {
    return this.#queries.close();
  }

  #put(
    slot: number,
    sequence: number,
    record: DhtRecord,
    holders: readonly Holder[],
    expectedAt: (holder: Holder) => number | undefined,
  ): { readonly entry: SlotEntry; readonly sent: Promise<unknown> } {
    const keys = this.#places[slot]?.keys;
    assert(keys !== undefined, "the slot exists");
    const item = keys.seal(record, sequence, this.#options.env.random);
    const puts = holders.map((to) =>
      this.#queries.ask(to, { method: "put", item, token: to.token, expected: expectedAt(to) }),
    );
    return { entry: this.#slots.add(slot, item, record), sent: Promise.all(puts) };
  }
}

/** Returns undefined if the lookups together make a complete read. */
export function problemOf(
  { routerCount, answerCount, isPublic }: DhtEntrance,
  slots: readonly SlotRead[],
): string | undefined {
  const answered = slots.reduce((sum, { holders }) => sum + holders.length, 0);
  const asked = slots.reduce((sum, { missing }) => sum + missing, answered);
  const share = ANSWERING_SHARE_MIN[isPublic ? "public" : "private"];
  if (slots.every(({ isComplete }) => isComplete) && answered >= share * asked) return undefined;
  const fix = "check that this host can send and receive UDP, or add the address of a node to `bootstrap`";
  if (answerCount + answered > 0) return `too few DHT nodes answer: ${fix}`;
  if (routerCount === 0) return "no DHT router resolves to a usable IPv4 address: check DNS and the routers' names";
  return `no DHT router answers (tried ${routerCount}): ${fix}`;
}
