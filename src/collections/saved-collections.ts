import type { ChunkCollector } from "../groups/index.ts";
import type { Key } from "./keys.ts";
import { type Content, contentOf, listOf } from "./read-raw-content.ts";
import { type CollectionsState, KeyedCollection, OPERATION_TYPES, StateBuilder } from "./state/index.ts";

/** Like `Content`, in the form in which an inspection client gets it. */
export interface SavedContent extends Pick<Content, "kind" | "position" | "size"> {
  readonly items: readonly SavedItem[];
}

interface SavedItem {
  readonly key: Key | undefined;
  readonly position: number;
  readonly value?: Uint8Array | undefined;
  readonly priority?: number | undefined;
  readonly holders?: readonly string[] | undefined;
  readonly waiting?: number | undefined;
  /** Of a collection in the list of all collections. */
  readonly kind?: string | undefined;
  readonly size?: number | undefined;
  readonly job?: { readonly state: string } | undefined;
  readonly hasLifetime?: boolean;
}

/** The collections in a backup. No time passes for them, so no entry expires. A read omits no items. */
export class SavedCollections {
  readonly #builder = new StateBuilder(OPERATION_TYPES);
  /** Takes the parts of the backup, before the first read. */
  readonly chunks: ChunkCollector = this.#builder;
  #state: CollectionsState | undefined;

  /** @throws DecodeError */
  list(): SavedContent {
    const { items, ...rest } = listOf(this.#requireState(), Number.POSITIVE_INFINITY);
    return { ...rest, items: items.map(({ key, position, kind, size }) => ({ key, position, kind, size })) };
  }

  /**
   * @param key - as in `ContentRequest`
   * @throws DecodeError
   */
  read(name: string, key: string | undefined): SavedContent {
    const state = this.#requireState();
    const collection = state.find(name);
    const entries = collection instanceof KeyedCollection ? collection.entries : undefined;
    const jobs = state.queues.get(name)?.entries;
    const { items, ...rest } = contentOf(state, name, key, Number.POSITIVE_INFINITY);
    return {
      ...rest,
      items: items.map(({ value, ...item }) => ({
        ...item,
        value: value === undefined ? undefined : Buffer.from(value, "latin1"),
        job: jobs?.get(String(item.key)),
        hasLifetime: item.key !== undefined && entries?.get(item.key)?.lifetime !== undefined,
      })),
    };
  }

  #requireState(): CollectionsState {
    this.#state ??= this.#builder.take();
    return this.#state;
  }
}
