import { type Env, tryWithin } from "../env/index.ts";
import type { Key } from "./keys.ts";
import type { CollectionsMember } from "./member/collections-member.ts";
import { type CollectionsState, type ContentItem, KINDS } from "./state/index.ts";

/** What a collection holds, for a reader that does not know its definition. */
export interface Content {
  /** `map`, `set` and so on. Undefined: there is no such collection, or it is empty. */
  readonly kind: string | undefined;
  /** Of one key: where it was last written. Otherwise the position of the last change. 0: there is none. */
  readonly position: number;
  /** The incarnation of the group. Positions can be compared only within one. */
  readonly history?: string | undefined;
  /** The number of all items, also of those that are left out. */
  readonly size: number;
  /** They never change. */
  readonly items: readonly ContentItem[];
}

export interface ContentRequest {
  readonly collection: string;
  /** A key as text, which may stand for a number or a bigint, too. Undefined: all items. */
  readonly key: string | undefined;
  /** The content has all writes that had resolved before. */
  readonly isCurrent: boolean;
  /** Waits until the content has another position. Undefined: waits for nothing. */
  readonly known: number | undefined;
}

/** Further items are left out. Looking at so many takes a fraction of a millisecond. */
const ITEMS_MAX = 4_096;
/** A reader that waits for a change hears after this time that there was none. */
const WAIT_MS = 20_000;

/** @throws the reason of `signal`; `not-ready` if the member does not know its state */
export async function readContent(
  env: Env,
  member: Pick<CollectionsMember, "applied" | "history" | "until">,
  { collection, key, known }: ContentRequest,
  signal: AbortSignal,
): Promise<Content> {
  if (known !== undefined) {
    const hasChanged = (): true | undefined => positionOf(member.applied, collection, key) !== known || undefined;
    await tryWithin(env, { timeoutMs: WAIT_MS, signal }, (either) => member.until(hasChanged, { signal: either }));
  }
  return { ...contentOf(member.applied, collection, key), history: member.history };
}

function positionOf(state: CollectionsState, name: string, key: string | undefined): number {
  return contentOf(state, name, key, 0).position;
}

const NOTHING: Content = { kind: undefined, position: 0, size: 0, items: [] };

function contentOf(state: CollectionsState, name: string, key: string | undefined, itemsMax = ITEMS_MAX): Content {
  const collection = state.find(name);
  if (collection === undefined) return NOTHING;
  const kind = KINDS[collection.kind].name;
  if (key === undefined) {
    const items: ContentItem[] = [];
    for (const item of collection.content()) {
      if (items.length === itemsMax) break;
      items.push(item);
    }
    return { kind, position: collection.changedAt, size: collection.size, items };
  }
  const [item] = keysOf(key).flatMap((one) => collection.contentAt(one) ?? []);
  return {
    kind,
    position: item?.position ?? 0,
    size: item === undefined ? 0 : 1,
    items: item === undefined ? [] : [item],
  };
}

function keysOf(text: string): readonly Key[] {
  const number = Number(text);
  const keys: Key[] = [text];
  if (Number.isFinite(number) && String(number) === text) keys.push(number);
  if (/^-?(0|[1-9]\d*)$/.test(text)) keys.push(BigInt(text));
  return keys;
}
