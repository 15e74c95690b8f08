import { createHash } from "node:crypto";
import {
  type CacheItem,
  type CacheWriter,
  type CollectionGroup,
  cacheWriterOf,
  defineMap,
  type ReplicatedMap,
} from "../collections/index.ts";
import { LIMITS } from "../env/index.ts";
import { PendingWrites } from "./pending-writes.ts";
import { readFrom, type StoreOptions } from "./store-options.ts";
import { storedKey } from "./stored-key.ts";

type Outcome = PromiseSettledResult<boolean>;

/** The entries of one Keyv namespace, by their original keys. Calls take effect in the order in which they are made. */
export class KeyvEntries {
  readonly #group: CollectionGroup;
  readonly #name: string;
  readonly #options: StoreOptions;
  readonly #map: Pick<ReplicatedMap<string, unknown>, "get" | "keys">;
  readonly #writer: CacheWriter;

  /** @param budgetBytes - 0 if nothing is evicted */
  constructor(group: CollectionGroup, namespace: string | undefined, options: StoreOptions, budgetBytes: number) {
    this.#group = group;
    this.#name = collectionName(options.name ?? "keyv", namespace);
    this.#options = options;
    this.#map = group.collection(defineMap(this.#name), { readOnly: true });
    this.#writer = group.collection(cacheWriterOf(this.#name, budgetBytes));
  }

  get(keys: readonly string[]): Promise<unknown[]> {
    const stored = keys.map(storedKey);
    return this.#readAfterWrites(stored, () => stored.map((key) => this.#readValue(key)));
  }

  /** Lists the keys first, so that a loop that writes entries still ends. */
  async *all(): AsyncGenerator<[string, unknown], void, void> {
    for (const key of await this.#readAfterWrites(undefined, () => [...this.#map.keys()])) {
      const entry = this.#findEntry(key);
      if (entry !== undefined) yield entry;
    }
  }

  set(items: readonly CacheItem[]): Promise<Outcome[]> {
    const { timeoutMs } = this.#options;
    const stored = items.map(({ key: original, value, ttlMs }) => {
      const key = storedKey(original);
      // The iterator needs the original of a hashed key. JSON escapes lone surrogates, which values cannot hold.
      return { key, value: key === original ? value : [JSON.stringify(original), value], ttlMs };
    });
    return this.#trackWrite(
      stored.map(({ key }) => key),
      () => this.#writer.put(stored, timeoutMs),
    );
  }

  delete(keys: readonly string[]): Promise<Outcome[]> {
    const { timeoutMs } = this.#options;
    const stored = keys.map(storedKey);
    return this.#trackWrite(stored, () => this.#writer.delete(stored, timeoutMs));
  }

  async clear(): Promise<void> {
    const { timeoutMs } = this.#options;
    await PendingWrites.run(this.#group, this.#name, { keys: undefined }, () => this.#writer.clear(timeoutMs));
  }

  #readValue(key: string): unknown {
    const entry = this.#findEntry(key);
    if (entry !== undefined) this.#writer.recordRead(key);
    return entry?.[1];
  }

  #findEntry(key: string): [string, unknown] | undefined {
    const stored = this.#map.get(key);
    if (stored === undefined) return undefined;
    // Keyv itself passes only strings and plain objects.
    const isHashed = Array.isArray(stored) && String(key).startsWith("\0");
    const entry: [string, unknown] = isHashed ? [JSON.parse(stored[0]), stored[1]] : [key, stored];
    return hasExpired(entry[1]) ? undefined : entry;
  }

  async #readAfterWrites<T>(keys: readonly string[] | undefined, read: () => T): Promise<T> {
    const group = this.#group;
    const writes = PendingWrites.of(group, this.#name)?.before(keys) ?? [];
    if (writes.length > 0) {
      // Without a quorum the writes only wait for their timeout, and a weak read must not.
      const mayGoAhead = (): boolean => this.#options.consistency === "weak" && group.state === "no-quorum";
      const aborter = new AbortController();
      await Promise.race([Promise.all(writes), group.when.matches(mayGoAhead, { signal: aborter.signal })]);
      aborter.abort();
    }
    return readFrom(group, this.#options, read);
  }

  #trackWrite(keys: readonly string[], send: () => Promise<Outcome[]>): Promise<Outcome[]> {
    return PendingWrites.run(this.#group, this.#name, { keys }, send);
  }
}

/**
 * Checks the expiry time that Keyv has put next to a value, if its serializer is the default one or none. Keyv awaits a
 * `delete` whenever a read returns an expired value. That would block without a quorum, and could delete a newer value
 * that this node has not seen yet.
 */
function hasExpired(value: unknown): boolean {
  const expires: unknown =
    typeof value === "string"
      ? Number(/[{,]"expires":(\d+(?:\.\d+)?)}$/.exec(value.slice(-40))?.[1])
      : Reflect.get(Object(value), "expires");
  return typeof expires === "number" && Number.isFinite(expires) && expires <= Date.now();
}

function collectionName(name: string, namespace: string | undefined): string {
  if (!namespace) return name;
  const plain = `${name}/${namespace}`;
  if (Buffer.byteLength(plain) <= LIMITS.nameBytesMax && plain.isWellFormed()) return plain;
  return `${name}/sha256:${createHash("sha256").update(namespace, "utf16le").digest("base64url")}`;
}
