import { type Env, tryWithin } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Key } from "./keys.ts";
import type { CollectionsMember } from "./member/collections-member.ts";
import { hiddenQueuesOf } from "./outbox/report-name.ts";
import { idempotencyKeyOf } from "./queue/idempotency-key.ts";
import { type JobSearch, type SlicedSearch, searchJobs } from "./queue/job-search.ts";
import { type QueueNumbers, queueNumbers } from "./queue/queue-stats.ts";
import {
  detailedJobItem,
  type JobItem,
  type JobPage,
  jobItems,
  type KeyOfJob,
  SCHEDULES,
  scheduleItems,
  withWorkerName,
} from "./queue/raw-job-items.ts";
import { type CollectionsState, type ContentItem, KINDS } from "./state/index.ts";
import type { QueueCollection } from "./state/queue/index.ts";

/** A collection's contents, for a reader that does not have its definition, such as the CLI. */
export interface Content {
  /** `map`, `set` and so on. Undefined: there is no such collection, or it is empty. */
  readonly kind: string | undefined;
  /** The position of the key's last write, or of the collection's last change. 0 if there is none. */
  readonly position: number;
  /** The incarnation of the group. Positions can be compared only within one. */
  readonly history?: string | undefined;
  /** The total number of items, including omitted ones. */
  readonly size: number;
  /** The items are immutable. In a list of collections, each has the `kind` and `size` of one. */
  readonly items: readonly (ContentItem & { readonly kind?: string; readonly size?: number })[];
  /** How this node has defined the collection. Without `kind` if it has not opened it. */
  readonly opened?: {
    readonly kind?: string;
    readonly hasCodec?: boolean | undefined;
    readonly keepDoneMs?: number | undefined;
  };
  /** Set for a queue, and for any request with a `page`. */
  readonly queue?: QueueNumbers | undefined;
  /** The number of all schedules, if the `page` asks for them. */
  readonly schedules?: number;
  /** Yields the `items` of a `search`. */
  readonly search?: SlicedSearch | undefined;
}

export interface ContentRequest {
  /** An empty name lists the collections. */
  readonly collection: string;
  /** A key as a string, which also matches a number and a bigint. Undefined selects all items. */
  readonly key: string | undefined;
  /** Whether the read must be linearizable. */
  readonly isCurrent: boolean;
  /** If set, waits until the content's position differs from this one. */
  readonly known: number | undefined;
  /** Selects the jobs of a queue. */
  readonly page?: JobPage | undefined;
  /** Replaces `key` and `page`. */
  readonly search?: JobSearch | undefined;
}

/** Further items are omitted. Reading this many takes a fraction of a millisecond. */
const ITEMS_MAX = 4_096;
/** A long poll returns after this time even if nothing changed. */
const WAIT_MS = 20_000;

/** @throws the reason of `signal`; `not-ready` if the member does not know its state */
export async function readContent(
  env: Env,
  member: Pick<CollectionsMember, "requireState" | "history" | "opened" | "until" | "queues">,
  { collection, key, known, page, search }: ContentRequest,
  nameOf: (peer: PeerId) => string | undefined,
  signal: AbortSignal,
): Promise<Content> {
  if (collection === "") return listOf(member.requireState());
  if (known !== undefined) {
    const hasChanged = (): true | undefined =>
      positionOf(member.requireState(), collection, key) !== known || undefined;
    await tryWithin(env, { timeoutMs: WAIT_MS, signal }, (either) => member.until(hasChanged, { signal: either }));
  }
  const own = member.opened.get(collection);
  const opened = own === undefined ? {} : { ...own, kind: KINDS[own.kind].name };
  const state = member.requireState();
  const { history } = member;
  const queue = state.queues.get(collection);
  if (queue === undefined && page === undefined) return { ...contentOf(state, collection, key), history, opened };
  const keyOf: KeyOfJob = (job) => idempotencyKeyOf(member.queues.options.group, collection, job);
  const named = (item: JobItem): JobItem => withWorkerName(item, nameOf);
  return {
    ...contentOf(state, collection, search === undefined ? key : undefined, 0),
    items: queue === undefined || search !== undefined ? [] : jobsOf(queue, key, page, keyOf).map(named),
    search:
      search && mapMatches(searchJobs(queue, { ...search, limit: Math.min(search.limit, ITEMS_MAX) }, keyOf), named),
    ...(page?.state === SCHEDULES && scheduleItems(queue, page, ITEMS_MAX)),
    queue: queueNumbers(state, collection, env.clock.wallMs()),
    history,
    opened,
  };
}

function jobsOf(
  queue: QueueCollection,
  id: string | undefined,
  page: JobPage | undefined,
  keyOf: KeyOfJob,
): readonly JobItem[] {
  if (id === undefined) return jobItems(queue, page ?? { state: "", offset: 0, limit: ITEMS_MAX }, ITEMS_MAX);
  const job = queue.entries.get(id);
  return job === undefined ? [] : [detailedJobItem(queue, job, keyOf)];
}

function* mapMatches(search: SlicedSearch, change: (item: JobItem) => JobItem): SlicedSearch {
  const { matched, items } = yield* search;
  return { matched, items: items.map(change) };
}

export function listOf(state: CollectionsState, itemsMax = ITEMS_MAX): Content {
  const items: Content["items"][number][] = [];
  const hidden = hiddenQueuesOf(state);
  for (const { name, kind, size, changedAt } of state.all) {
    if (items.length === itemsMax) break;
    if (!hidden.has(name)) items.push({ key: name, position: changedAt, kind: KINDS[kind].name, size });
  }
  return { kind: "collections", position: state.position, size: state.count - hidden.size, items };
}

function positionOf(state: CollectionsState, name: string, key: string | undefined): number {
  return contentOf(state, name, key, 0).position;
}

const NOTHING: Content = { kind: undefined, position: 0, size: 0, items: [] };

export function contentOf(
  state: CollectionsState,
  name: string,
  key: string | undefined,
  itemsMax = ITEMS_MAX,
): Content {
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
  const items = keysOf(key).flatMap((one) => collection.contentAt(one) ?? []);
  return { kind, position: Math.max(0, ...items.map(({ position }) => position)), size: items.length, items };
}

function keysOf(text: string): readonly Key[] {
  const number = Number(text);
  const keys: Key[] = [text];
  if (Number.isFinite(number) && String(number) === text) keys.push(number);
  if (/^(0|-?[1-9]\d*)$/.test(text)) keys.push(BigInt(text));
  return keys;
}
