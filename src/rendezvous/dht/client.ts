import { assert, LIMITS } from "../../env/index.ts";
import type { SearchOptions } from "../types.ts";
import { addressOf, type Contact } from "./addresses-and-ids.ts";
import { type DhtEntrance, enter } from "./bootstrap-routers.ts";
import { type Holder, type LookupResult, Neighborhood } from "./lookup.ts";
import type { Item } from "./messages.ts";
import { Queries } from "./queries.ts";
import { type DhtRecord, SlotKeys } from "./records.ts";
import { isSameItem, type SlotEntry, type SlotTable } from "./slots.ts";
import { type Priority, TrafficBudget } from "./traffic-budget.ts";

/** `Rendezvous.close` must resolve within 700 ms. A node that keeps running can wait for its traffic budget. */
const WITHDRAW_MS = { immediate: 500, urgent: 30_000 };
/**
 * A configured router may lead into the public DHT. There hardly any node holds two slots, so the 8 slots have about 64
 * holders.
 */
const PRIVATE_HOLDERS_MAX = 48;
/** Somebody waits for a command, which usually reads only once. */
const READER_SHARES = 2;
/**
 * The time from a write to the read that checks it. A write that takes less time cannot replace a record that has
 * passed this check.
 */
export const READ_BACK_MS = 5_000;
/**
 * Of the closest nodes of all slots together, this share must answer. Even a healthy public DHT has many dead contacts.
 */
const ANSWERING_SHARE_MIN = { private: 0.5, public: 0.4 };

const budgets = new WeakMap<object, TrafficBudget>();

function budgetOf(options: SearchOptions): TrafficBudget {
  const { env, owner = options, announcement } = options;
  const budget = budgets.get(owner) ?? new TrafficBudget(env, announcement() === undefined ? READER_SHARES : 1);
  budgets.set(owner, budget);
  return budget;
}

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

type PutOutcome = "skipped" | "timely" | "late";

export interface SlotWrite {
  readonly entry: SlotEntry;
  /**
   * Resolves when the holders have answered or timed out. `mayBeLate`: it may have replaced a record that another node
   * had already read back.
   */
  readonly sent: Promise<{ readonly mayBeLate: boolean }>;
}

/** Reads and writes the slots of one network, and keeps `SlotTable` up to date. */
export class DhtClient {
  readonly #options: SearchOptions;
  readonly #slots: SlotTable;
  readonly #queries: Queries;
  readonly #places: readonly { readonly keys: SlotKeys; readonly neighborhood: Neighborhood }[];
  /** Undefined at first and after an incomplete read. Only then are the routers asked. */
  #entrance: DhtEntrance | undefined;
  /** A read was incomplete, so the fastest router may not be enough. */
  #hasFailed = false;
  /**
   * The holders of all slots in the last read. A lookup that ran out of live contacts continues with them the next
   * time.
   */
  #responsive: readonly Holder[] = [];
  #routers: readonly Contact[] = [];
  /** The DHT is so small that a restart can lose all copies of a record. False until it has answered. */
  isPrivate = false;

  constructor(options: SearchOptions, slots: SlotTable) {
    this.#options = options;
    this.#slots = slots;
    this.#queries = new Queries(options.env, options.datagrams, options.onBug, budgetOf(options));
    this.#places = Array.from({ length: LIMITS.dhtSlots }, (_, slot) => {
      const keys = new SlotKeys(options.key, slot);
      return { keys, neighborhood: new Neighborhood(keys.target) };
    });
  }

  /** The error that the last write got, if any. */
  get writeError(): string | undefined {
    return this.#queries.errors.write;
  }

  isRouter(contact: Contact): boolean {
    return this.#routers.some((router) => addressOf(router) === addressOf(contact));
  }

  /**
   * Looks up all slots.
   *
   * @param onEntry - called as soon as a new record arrives
   */
  async read(signal: AbortSignal, onEntry: () => void): Promise<Read> {
    const queries = this.#queries;
    try {
      await queries.open();
    } catch (cause) {
      return { slots: [], problem: `it cannot open a UDP socket (${String(cause)})` };
    }
    signal.throwIfAborted();
    const entrance = this.#entrance ?? (await enter(this.#options, queries, signal, this.#hasFailed));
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
    const problem = problemOf(entrance, slots, queries.errors.read);
    // A read that the budget has cut short sends nothing, so it must not forget the cause.
    if (problem === undefined || entrance.answerCount > 0) queries.errors.read = undefined;
    this.#responsive = slots.flatMap(({ holders }) => holders);
    const holderCount = new Set(this.#responsive.map(addressOf)).size;
    if (holderCount > 0) this.isPrivate = !entrance.isPublic && holderCount <= PRIVATE_HOLDERS_MAX;
    this.#routers = entrance.routers;
    this.#entrance = problem === undefined ? entrance : undefined;
    this.#hasFailed = problem !== undefined;
    // One failed lookup is no reason to repeat the work of the others.
    const failed = slots.filter(({ isComplete }) => !isComplete);
    for (const { slot } of problem !== undefined && failed.length === 0 ? slots : failed)
      this.#places[slot]?.neighborhood.distrust();
    return { slots, problem };
  }

  /**
   * Sends a record to the holders of a slot. Only a later read shows whether they stored it, because nodes also
   * acknowledge writes that they ignore.
   */
  write({ slot, holders, quorum }: SlotRead, record: DhtRecord): SlotWrite {
    const sequence = this.#slots.nextSequence(slot);
    const { entry, outcomes } = this.#putIfUnchanged(slot, sequence, record, holders, sequence, "urgent");
    this.#queries.errors.write = undefined;
    const sent = outcomes.then((all) => ({
      mayBeLate: all.includes("late") && all.filter((outcome) => outcome === "timely").length < quorum,
    }));
    return { entry, sent };
  }

  /**
   * Writes this node's record again if a holder has lost it. A node that displaces the record uses a higher sequence
   * number, so any other record there is from a node that found the slot empty. That node sees this record when it
   * reads its own back.
   */
  async restore(own: SlotEntry, holder: Contact): Promise<"stored" | "restored" | "taken" | "silent"> {
    const { slot, sequence, record } = own;
    const keys = this.#keysOf(slot);
    const reply = await this.#queries.ask(holder, { method: "get", target: keys.target }, { priority: "urgent" });
    if (typeof reply === "string" || reply.token === undefined) {
      // The router's name may lead to a new address.
      this.#entrance = undefined;
      return "silent";
    }
    const stored = reply.item && keys.open(reply.item);
    if (stored?.peer === record.peer) return "stored";
    if (reply.item !== undefined && stored !== undefined) {
      if (this.#slots.find(slot, reply.item) === undefined) this.#slots.add(slot, reply.item, stored);
      if (reply.item.sequence > sequence) return "taken";
    }
    const item = keys.seal(record, sequence + 1, this.#options.env.random);
    this.#slots.add(slot, item, record);
    await this.#queries.ask(holder, { method: "put", item, token: reply.token }, { priority: "immediate" });
    return "restored";
  }

  /**
   * Ends all lookups, and replaces this node's entry with `record`, except on holders where another node has taken the
   * slot.
   */
  async withdraw(
    own: SlotEntry,
    holders: readonly Holder[],
    record: DhtRecord,
    priority: keyof typeof WITHDRAW_MS,
  ): Promise<void> {
    this.#queries.cancel();
    const timer = this.#options.env.after(WITHDRAW_MS[priority], () => this.#queries.cancel());
    await this.#putIfUnchanged(own.slot, this.#slots.nextSequence(own.slot), record, holders, own.sequence, priority)
      .outcomes;
    timer.cancel();
  }

  close(): Promise<void> {
    return this.#queries.close();
  }

  #keysOf(slot: number): SlotKeys {
    const keys = this.#places[slot]?.keys;
    assert(keys !== undefined, "the slot exists");
    return keys;
  }

  /**
   * Takes the place of compare-and-swap: it reads each holder again, and writes to it unless another node has written
   * there.
   *
   * @param takenFrom - another node's item with this or a higher sequence number stays, even if the last lookup has
   * seen it
   */
  #putIfUnchanged(
    slot: number,
    sequence: number,
    record: DhtRecord,
    holders: readonly Holder[],
    takenFrom: number,
    priority: Priority,
  ): { readonly entry: SlotEntry; readonly outcomes: Promise<readonly PutOutcome[]> } {
    const keys = this.#keysOf(slot);
    const { clock, random } = this.#options.env;
    const item = keys.seal(record, sequence, random);
    const isTaken = (holder: Holder, stored: Item): boolean => {
      const other = keys.open(stored);
      if (other === undefined || other.peer === record.peer) return false;
      if (stored.sequence < takenFrom && isSameItem(stored, holder.item)) return false;
      if (this.#slots.find(slot, stored) === undefined) this.#slots.add(slot, stored, other);
      return true;
    };
    const puts = holders.map(async (holder): Promise<PutOutcome> => {
      let [startMs, startWallMs] = [0, 0];
      const onSend = (): void => {
        [startMs, startWallMs] = [clock.monotonicMs(), clock.wallMs()];
      };
      // The monotonic clock may stand still while the host is suspended.
      const elapsedMs = (): number => Math.max(clock.monotonicMs() - startMs, clock.wallMs() - startWallMs);
      const reply = await this.#queries.ask(holder, { method: "get", target: keys.target }, { priority, onSend });
      if (typeof reply === "string" || (reply.item !== undefined && isTaken(holder, reply.item))) return "skipped";
      if (elapsedMs() > READ_BACK_MS / 2) return "skipped";
      const token = reply.token ?? holder.token;
      const outcome = await this.#queries.ask(holder, { method: "put", item, token }, { priority: "immediate" });
      return outcome !== "timeout" && elapsedMs() < READ_BACK_MS ? "timely" : "late";
    });
    return { entry: this.#slots.add(slot, item, record), outcomes: Promise.all(puts) };
  }
}

/** Returns undefined if the lookups together make a complete read. */
export function problemOf(
  { routers, routerCount, answerCount, isPublic }: DhtEntrance,
  slots: readonly SlotRead[],
  error?: string,
): string | undefined {
  const answered = slots.reduce((sum, { holders }) => sum + holders.length, 0);
  const asked = slots.reduce((sum, { missing }) => sum + missing, answered);
  const share = ANSWERING_SHARE_MIN[isPublic ? "public" : "private"];
  if (slots.every(({ isComplete }) => isComplete) && answered >= share * asked) return undefined;
  const fix =
    "check that this host can send and receive UDP, or add the address of a node to `bootstrap`. " +
    "DHT nodes also block an IP address for some minutes if many nodes or commands query them from it";
  if (answered === 0 && error !== undefined)
    return `${error}: fix that, use a different DHT router, or add the address of a node to \`bootstrap\``;
  if (answerCount > 0 && asked === 0) return "no DHT node stores records: use a DHT whose nodes support BEP 44";
  const down = routers
    .filter(({ id }) => id === undefined)
    .map(addressOf)
    .slice(0, 3);
  const detail = error === undefined ? "" : ` (${error})`;
  if (answered > 0 && down.length > 0 && !isPublic)
    return `too few DHT nodes answer to rule out other nodes${detail}: check the router at ${down.join(" and ")}, or remove it from \`bootstrap\``;
  if (answerCount + answered > 0) return `too few DHT nodes answer${detail}: ${fix}`;
  if (routerCount === 0) return "no DHT router resolves to a usable IPv4 address: check DNS and the routers' names";
  return `no DHT router answers (tried ${routerCount}): ${fix}`;
}
