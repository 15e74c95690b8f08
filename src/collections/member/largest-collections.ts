import { type Collection, type CollectionsState, ListCollection } from "../state/index.ts";
import { QueueCollection } from "../state/queue/index.ts";

const NAMED_MAX = 3;
const SAMPLE_ITEMS = 100;
/** A full group may reject thousands of writes a second, so the text is reused for this long. */
const REUSE_MS = 1_000;
const latest = new WeakMap<CollectionsState, { readonly atMs: number; readonly text: string }>();

/**
 * Names the collections that use the most memory, as a clause to append to a `group-full` message.
 *
 * @param nowMs - on the monotonic clock
 */
export function describeLargest(state: CollectionsState | undefined, nowMs: number): string {
  if (state === undefined) return "";
  const known = latest.get(state);
  if (known !== undefined && nowMs - known.atMs < REUSE_MS) return known.text;
  const names = [...state.all]
    .filter(({ size }) => size > 0)
    .map((collection) => ({ name: collection.name, bytes: estimateBytes(collection, state.version) }))
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, NAMED_MAX)
    .map(({ name, bytes }) => `\`${name}\` (about ${Math.ceil(bytes / 1024)} KiB)`);
  const text = names.length === 0 ? "" : `; largest collections: ${names.join(", ")}${describeLags(state)}`;
  latest.set(state, { atMs: nowMs, text });
  return text;
}

/**
 * Names the queues that make lists keep the most items. The group's rejection cannot, because all releases must store
 * the same result.
 */
function describeLags(state: CollectionsState): string {
  return [...state.all]
    .filter((collection) => collection instanceof ListCollection)
    .flatMap((list) => Array.from(list.cursors.keys(), (queue) => ({ list: list.name, queue, lag: list.lagOf(queue) })))
    .filter(({ lag }) => lag > 0)
    .sort((a, b) => b.lag - a.lag)
    .slice(0, NAMED_MAX)
    .map(({ list, queue, lag }) => `; queue \`${queue}\` has not taken ${lag} of the items in \`${list}\``)
    .join("");
}

/**
 * Extrapolates from the first items, because only queues count their bytes, and visiting every item would block the
 * member.
 */
function estimateBytes(collection: Collection, version: number): number {
  if (collection instanceof QueueCollection) return collection.bytes;
  let [count, bytes] = [0, 0];
  for (const item of collection.items()) {
    bytes += collection.bytesOf(item, version);
    if (++count === SAMPLE_ITEMS) return bytes * Math.max(1, collection.size / count);
  }
  return bytes;
}
