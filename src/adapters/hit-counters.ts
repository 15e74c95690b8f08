import { type CollectionGroup, defineMap, type ReplicatedMap } from "../collections/index.ts";
import { badOption } from "../env/index.ts";
import { expiringAt } from "./expiry.ts";
import { PendingWrites } from "./pending-writes.ts";
import { checkStoreOptions, readFrom, readIfReady, type StoreOptions } from "./store-options.ts";
import { storedKey } from "./stored-key.ts";

/** The hits in a key's current window, and the time until that window ends. */
export type HitWindow = Readonly<{ hits: number; leftMs: number }>;

/** The counters behind the rate limit stores. Windows end by the leader's wall clock, so an outage does not extend them. */
export class HitCounters {
  readonly name: string;
  readonly #group: CollectionGroup;
  readonly #options: StoreOptions;
  readonly #counts: ReplicatedMap<string, number>;

  /** @throws `bad-option` */
  constructor(group: CollectionGroup, options: StoreOptions = {}) {
    checkStoreOptions(options, []);
    const { name } = options;
    if (name === undefined)
      throw badOption(
        "name",
        'is required, because limits with one name share their counts: pass `{ name: "logins" }`',
      );
    this.#group = group;
    this.name = name;
    this.#options = { ...options, consistency: options.consistency ?? "weak" };
    this.#counts = group.collection(defineMap<string, number>(name));
  }

  async read(key: string): Promise<HitWindow | undefined> {
    await this.#earlierWrites(key);
    return readFrom(this.#group, this.#options, () => this.#readLocalCount(key));
  }

  /** The window starts with the first hit, and later hits do not extend it. */
  async hit(key: string, windowMs: number): Promise<HitWindow> {
    const endMs = Date.now() + windowMs;
    const sum = await this.#trackWrite([key], () => this.#addHits(key, 1, endMs));
    // The sum is too low while an excess refund is being undone.
    return {
      hits: Math.max(1, sum),
      leftMs: readIfReady(() => this.#readLocalCount(key))?.leftMs ?? Math.max(0, endMs - Date.now()),
    };
  }

  /** Undoes a hit, if the current window has one. */
  async refund(key: string): Promise<void> {
    const { timeoutMs } = this.#options;
    const earlier = readIfReady(() => this.#readLocalCount(key))?.hits ? undefined : this.#earlierWrites(key);
    const refund = async (): Promise<void> => {
      // The hit may still be in flight, or have been counted on another node.
      if (earlier !== undefined) await earlier.then(() => this.#group.sync({ timeoutMs }));
      await this.#subtractHit(key);
    };
    await this.#trackWrite([key], refund);
  }

  /** Moves the end of the current window. */
  async extend(key: string, leftMs: number): Promise<void> {
    const options = expiringAt(Date.now() + leftMs, this.#options.timeoutMs);
    await this.#trackWrite([key], () => this.#counts.touch(storedKey(key), options));
  }

  async reset(key: string): Promise<void> {
    await this.#trackWrite([key], () => this.#counts.delete(storedKey(key), { timeoutMs: this.#options.timeoutMs }));
  }

  async resetAll(): Promise<void> {
    await this.#trackWrite(undefined, () => this.#counts.clear({ timeoutMs: this.#options.timeoutMs }));
  }

  /** Adds -1, because a compare-and-set would make the requests for a busy key take turns. */
  async #subtractHit(key: string): Promise<void> {
    const before = this.#readLocalCount(key);
    if (!before?.hits) return;
    const endMs = Date.now() + before.leftMs;
    // If the window has ended meanwhile, this creates an entry that has already expired.
    const sum = await this.#addHits(key, -1, 0);
    // Concurrent refunds can exceed the hits, for example after a reset.
    if (sum < 0 && Date.now() < endMs) await this.#addHits(key, 1, 0);
  }

  async #addHits(key: string, by: number, endMs: number): Promise<number> {
    const options = expiringAt(endMs, this.#options.timeoutMs);
    return (await this.#counts.increment(storedKey(key), by, options)).result;
  }

  #trackWrite<T>(keys: readonly string[] | undefined, send: () => Promise<T>): Promise<T> {
    return PendingWrites.run(this.#group, this.name, { keys }, send);
  }

  #earlierWrites(key: string): Promise<unknown> {
    return Promise.all(PendingWrites.of(this.#group, this.name)?.before([key]) ?? []);
  }

  #readLocalCount(key: string): HitWindow | undefined {
    const entry = this.#counts.entry(storedKey(key));
    return entry && { hits: Math.max(0, entry.value), leftMs: Math.ceil(entry.expiresInMs ?? 0) };
  }
}
