import { LIMITS } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import type { Write } from "./command-types.ts";
import type { Store } from "./store.ts";
import { textOfKey } from "./structures/key-map.ts";

/** The keys of one collection that a call needs. `all`: it looked at the size or the order. */
export type Needs = ReadonlyMap<string, ReadonlySet<Key> | "all">;

// All members must agree on whose turn it is, so these two times never change.
/** How long the call whose turn it is may block others. */
export const TURN_MS = 1_000;
/**
 * Queued calls send a keep-alive once per second. After this long without one, the process is considered dead or
 * unreachable.
 */
export const SILENT_MS = 3_000;

/** The place of one call in the line. */
export interface QueuedCall {
  readonly client: number;
  /** The number of the call's first attempt. */
  readonly number: number;
  /** The position at which the call arrived. */
  readonly order: number;
  /** What the last attempt needed. */
  needs: Needs;
  /**
   * The group time of the call's last keep-alive. Backdated if the call waits for less than `SILENT_MS`, so that its
   * place expires with its wait.
   */
  heardMs: number;
  /** When this call, at the head of the line, started to block others. */
  turnMs: number | undefined;
}

/**
 * The places that need something of one collection. Each set is in the order of the line, so all members find the same
 * place first.
 */
interface Waiting {
  readonly any: Set<QueuedCall>;
  readonly all: Set<QueuedCall>;
  readonly byKey: Map<string, Set<QueuedCall>>;
}

/**
 * A fair queue for calls that compete for the same keys.
 *
 * Without it the leader's node would always win, because other nodes see each change later and their conditional writes
 * arrive too late. A call takes a place by its second conflict. Until it finishes, or for one second, all other writes
 * to its keys queue behind it in order of arrival. The first call is never blocked, so there is always progress.
 */
export class KeyWaitQueue {
  readonly #places = new Map<string, QueuedCall>();
  readonly #waiting = new Map<string, Waiting>();
  readonly #version: () => number;

  /** @param version - of the state machine */
  constructor(version: () => number = () => 1) {
    this.#version = version;
  }

  get size(): number {
    return this.#places.size;
  }
  get all(): Iterable<QueuedCall> {
    return this.#places.values();
  }

  /** True if this call has to wait for another one. Drops places that were left, or whose turn has lasted too long. */
  isBehind(client: number, number: number, needs: Needs, timeMs: number): boolean {
    const order = this.#places.get(idOf(client, number))?.order ?? Number.POSITIVE_INFINITY;
    for (;;) {
      const first = this.#earlierConflict(order, needs);
      if (first === undefined) return false;
      if (!this.#hasWaiterExpired(first, timeMs)) return true;
      this.#expire(first);
    }
  }

  /**
   * Takes a place, or notes a further attempt. The place ends when the call waits no longer. Otherwise the places of
   * calls that gave up would keep out all others.
   *
   * @returns false if the line is full
   */
  join(
    { client, first: number, waitMs = SILENT_MS, session }: Pick<Write, "client" | "first" | "waitMs" | "session">,
    needs: Needs,
    { position, timeMs }: Pick<Store, "position" | "timeMs">,
  ): boolean {
    const id = idOf(client, number);
    const known = this.#places.get(id);
    // Remote clients leave half of the places to members.
    const placesMax = session === undefined ? LIMITS.linePlacesMax : LIMITS.linePlacesMax / 2;
    if (known === undefined && this.#places.size >= placesMax) return false;
    const heardMs = heardMsOf(waitMs, timeMs);
    if (known === undefined) this.add({ client, number, order: position, needs, heardMs, turnMs: undefined });
    else if (isSameKey(known.needs, needs)) known.heardMs = heardMs;
    else {
      this.#removeFromIndex(known);
      known.needs = needs;
      known.heardMs = heardMs;
      this.#addToIndex(known, insert);
    }
    return true;
  }

  /**
   * Records that the call is still waiting. Drops places before it that were left, or whose turn has lasted too long.
   */
  stay(client: number, number: number, waitMs: number, timeMs: number): void {
    const place = this.#places.get(idOf(client, number));
    if (place === undefined) return;
    place.heardMs = heardMsOf(waitMs, timeMs);
    this.isBehind(client, number, place.needs, timeMs);
  }

  /** Whether no other call blocks this one. False if it has no place. */
  isFirst(client: number, number: number): boolean {
    const place = this.#places.get(idOf(client, number));
    return place !== undefined && this.#earlierConflict(place.order, place.needs) === undefined;
  }

  /**
   * Drops the oldest places while their processes are unresponsive. Otherwise such a place stays until a write needs
   * its keys. Since version 2.
   */
  dropAbandoned(timeMs: number): void {
    for (const place of this.#places.values()) {
      const { heardMs, turnMs } = place;
      if (timeMs - heardMs < SILENT_MS || (turnMs !== undefined && timeMs - turnMs < TURN_MS)) return;
      this.#expire(place);
    }
  }

  /** Whether a place that was taken up to this position needs one of these keys. */
  isNeeded(needs: Needs, position: number): boolean {
    return this.#earlierConflict(position + 1, needs) !== undefined;
  }

  /**
   * The places that need this key, in order.
   *
   * @param key - undefined: any key of the collection
   */
  placesAt(collection: string, key: Key | undefined): Iterable<QueuedCall> {
    const waiting = this.#waiting.get(collection);
    return (key === undefined ? waiting?.any : waiting?.byKey.get(textOfKey(key))) ?? [];
  }

  /** The oldest call that needs something of this collection, unless it is waiting for another one. */
  turnIn(collection: string): QueuedCall | undefined {
    const place = this.#waiting.get(collection)?.any.values().next().value;
    return place !== undefined && this.isFirst(place.client, place.number) ? place : undefined;
  }

  /** The position at which the call took its place. Undefined if it has none. */
  orderOf(client: number, number: number): number | undefined {
    return this.#places.get(idOf(client, number))?.order;
  }

  has(client: number, number: number): boolean {
    return this.#places.has(idOf(client, number));
  }

  leave(client: number, number: number): void {
    const id = idOf(client, number);
    const place = this.#places.get(id);
    if (place === undefined) return;
    this.#places.delete(id);
    this.#removeFromIndex(place);
  }

  /** Adds the last place, also that of a snapshot. */
  add(place: QueuedCall): void {
    this.#places.set(idOf(place.client, place.number), place);
    this.#addToIndex(place, append);
  }

  /**
   * Since version 4, the later calls of the same process that need these keys lose their places too. Their retries may
   * already be in flight, and would overtake that of the expired call, which starts again at the end of the line.
   */
  #expire(expired: QueuedCall): void {
    const { client, number } = expired;
    this.leave(client, number);
    if (this.#version() < 4) return;
    const dropped = [expired];
    const seen = new Set<ReadonlySet<QueuedCall>>();
    for (const { needs } of dropped) {
      for (const places of this.#placesNeeding(needs)) {
        if (places === undefined || seen.has(places)) continue;
        seen.add(places);
        for (const place of places) {
          if (place.client !== client || place.number < number) continue;
          this.leave(client, place.number);
          dropped.push(place);
        }
      }
    }
  }

  *#placesNeeding(needs: Needs): Generator<ReadonlySet<QueuedCall> | undefined> {
    for (const [collection, keys] of needs) {
      const waiting = this.#waiting.get(collection);
      yield keys === "all" ? waiting?.any : waiting?.all;
      if (keys !== "all") for (const key of keys) yield waiting?.byKey.get(textOfKey(key));
    }
  }

  #addToIndex(place: QueuedCall, addTo: typeof insert): void {
    for (const [collection, keys] of place.needs) {
      const waiting = this.#waiting.get(collection) ?? { any: new Set(), all: new Set(), byKey: new Map() };
      this.#waiting.set(collection, waiting);
      addTo(waiting.any, place);
      if (keys === "all") addTo(waiting.all, place);
      else for (const key of keys) addTo(setOf(waiting.byKey, textOfKey(key)), place);
    }
  }

  /** A place before this order that needs one of the same keys. */
  #earlierConflict(order: number, needs: Needs): QueuedCall | undefined {
    for (const [collection, keys] of needs) {
      const waiting = this.#waiting.get(collection);
      if (waiting === undefined) continue;
      const found = keys === "all" ? earlier(waiting.any, order) : earlier(waiting.all, order);
      if (found !== undefined) return found;
      if (keys === "all" || waiting.byKey.size === 0) continue;
      for (const key of keys) {
        const same = earlier(waiting.byKey.get(textOfKey(key)), order);
        if (same !== undefined) return same;
      }
    }
    return undefined;
  }

  #hasWaiterExpired(place: QueuedCall, timeMs: number): boolean {
    if (place.turnMs === undefined && timeMs - place.heardMs >= SILENT_MS) return true;
    if (!this.isFirst(place.client, place.number)) return false;
    place.turnMs ??= timeMs;
    return timeMs - place.turnMs >= TURN_MS;
  }

  #removeFromIndex(place: QueuedCall): void {
    for (const [collection, keys] of place.needs) {
      const waiting = this.#waiting.get(collection);
      if (waiting === undefined) continue;
      waiting.any.delete(place);
      waiting.all.delete(place);
      if (keys !== "all") for (const key of keys) removeFrom(waiting.byKey, textOfKey(key), place);
      if (waiting.any.size === 0) this.#waiting.delete(collection);
    }
  }
}

/** A call that waits for less than `SILENT_MS` counts as heard earlier, so that its place ends with its wait. */
function heardMsOf(waitMs: number, timeMs: number): number {
  return Math.max(0, timeMs - SILENT_MS + Math.min(waitMs, SILENT_MS));
}

function idOf(client: number, number: number): string {
  return `${client}/${number}`;
}

/**
 * Whether both need the same single key or collection, as nearly all retries do. Indexing a place again takes time
 * linear in the line's length.
 */
function isSameKey(a: Needs, b: Needs): boolean {
  if (a.size !== 1 || b.size !== 1) return false;
  const [[collection, keys]] = [...a] as [[string, ReadonlySet<Key> | "all"]];
  const others = b.get(collection);
  if (keys === "all" || others === "all" || others === undefined) return keys === others;
  return keys.size === 1 && others.size === 1 && others.has([...keys][0] as Key);
}

function append(places: Set<QueuedCall>, place: QueuedCall): void {
  places.add(place);
}

/** Adds a place that need not be the last one, and keeps the order. */
function insert(places: Set<QueuedCall>, place: QueuedCall): void {
  const later = [...places].filter(({ order }) => order > place.order);
  places.add(place);
  for (const one of later) {
    places.delete(one);
    places.add(one);
  }
}

/** The first place, if it is before this order. */
function earlier(places: ReadonlySet<QueuedCall> | undefined, order: number): QueuedCall | undefined {
  const first = places?.values().next().value;
  return first !== undefined && first.order < order ? first : undefined;
}

function setOf<V>(sets: Map<string, Set<V>>, name: string): Set<V> {
  const known = sets.get(name);
  if (known !== undefined) return known;
  const made = new Set<V>();
  sets.set(name, made);
  return made;
}

function removeFrom<V>(sets: Map<string, Set<V>>, name: string, item: V): void {
  const set = sets.get(name);
  set?.delete(item);
  if (set?.size === 0) sets.delete(name);
}
