import { isDeepStrictEqual } from "node:util";
import type { CollectionGroup } from "../../../../src/collections/index.ts";
import type { Actor } from "./actor.ts";
import { Journal } from "./ledger.ts";
import { Registers } from "./registers.ts";

/** A map and a list that a client builds only from the events of its watches. */
export class Copies {
  readonly #map = new Map<string, number>();
  #list: { readonly value: number; readonly position: number }[] = [];

  /** Resolves when the client closes. */
  async follow({ store }: Actor): Promise<void> {
    const followMap = async (): Promise<void> => {
      for await (const event of store.collection(Registers).watch({ initial: true })) {
        if (event.type === "reset") this.#map.clear();
        else if (event.type === "set") this.#map.set(event.key, event.value);
        else this.#map.delete(event.key);
      }
    };
    const followList = async (): Promise<void> => {
      for await (const event of store.collection(Journal).watch({ since: 0 })) {
        if (event.type === "reset") this.#list = this.#list.filter(({ position }) => position <= event.position);
        else if (event.type === "insert") this.#list.splice(event.index, 0, event);
        else this.#list.splice(event.index, 1);
      }
    };
    await Promise.all([followMap(), followList()]);
  }

  /** Undefined if both copies match the group. */
  differenceTo(group: CollectionGroup): string | undefined {
    const [map, list] = [new Map(group.collection(Registers)), [...group.collection(Journal)]];
    if (!isDeepStrictEqual(this.#map, map)) return `a watcher has the map ${[...this.#map]} instead of ${[...map]}`;
    const seen = this.#list.map(({ value }) => value);
    if (isDeepStrictEqual(seen, list)) return undefined;
    return `a watcher has ${seen.length} of ${list.length} items, and lacks ${list.filter((id) => !seen.includes(id))}`;
  }
}
