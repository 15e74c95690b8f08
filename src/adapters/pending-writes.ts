import type { CollectionGroup } from "../collections/index.ts";
import { shareAcrossCopies } from "../env/index.ts";

const OF_GROUP = shareAcrossCopies("pending-writes", new WeakMap<CollectionGroup, Map<string, PendingWrites>>());

/**
 * This process's unfinished writes to one collection. Later calls wait for them where they could otherwise overtake
 * them.
 */
export class PendingWrites {
  /**
   * For each key, resolves once all its writes so far have ended. `undefined` stands for all keys. These promises never
   * reject.
   */
  readonly #latest = new Map<string | undefined, Promise<void>>();

  /** Undefined if there are none. */
  static of(group: CollectionGroup, name: string): PendingWrites | undefined {
    return OF_GROUP.get(group)?.get(name);
  }

  /**
   * Runs a write.
   *
   * @param keys - undefined if it changes all keys
   */
  static run<T>(
    group: CollectionGroup,
    name: string,
    { keys }: { readonly keys: readonly string[] | undefined },
    send: () => Promise<T>,
  ): Promise<T> {
    const byName = OF_GROUP.get(group) ?? new Map<string, PendingWrites>();
    const own = byName.get(name) ?? new PendingWrites();
    OF_GROUP.set(group, byName.set(name, own));
    const result = send();
    // A write that fails can end before an earlier one.
    const earlier = new Set((keys ?? [undefined]).flatMap((key) => own.#latest.get(key) ?? []));
    const finish = (): void => {
      for (const key of keys ?? [undefined]) if (own.#latest.get(key) === done) own.#latest.delete(key);
      if (own.#latest.size === 0 && byName.get(name) === own) byName.delete(name);
    };
    const done = (earlier.size === 0 ? result : Promise.allSettled([result, ...earlier])).then(finish, finish);
    for (const key of keys ?? [undefined]) own.#latest.set(key, done);
    return result;
  }

  /** The writes that a read of these keys, or of all keys, has to wait for. */
  before(keys: readonly string[] | undefined): readonly Promise<void>[] {
    const writes =
      keys === undefined ? this.#latest.values() : [undefined, ...keys].map((key) => this.#latest.get(key));
    return [...new Set(writes)].filter((write) => write !== undefined);
  }
}
