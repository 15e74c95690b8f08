import { BufferedSubscription, type Env, type EventBuffer, type Wait } from "../../env/index.ts";
import type { Collection, CollectionsState, ItemChange } from "../state/index.ts";
import type { Resumable } from "./resume-from-position.ts";

/** Buffers one collection's changes for one reader. */
export interface ChangeBuffer<T> extends EventBuffer<T> {
  /** Set if the reader may continue from a stored position. */
  readonly resumable?: Resumable;
  /**
   * @param now - the collection after this change and those that come with it. Undefined: it is empty
   * @param nowAt - the position of the last of them
   */
  add(change: ItemChange, now: Collection | undefined, nowAt: number): void;
  /**
   * Called when a later state, such as a snapshot, replaces the current one. The next events must lead from the old
   * state to the new one.
   *
   * @param before - undefined: the collection was empty, as `after`
   */
  replace(before: Collection | undefined, after: Collection | undefined, position: number): void;
  /** A reader that resumed from the position of the last event would get some items again. */
  readonly isPartial?: boolean;
  /**
   * Queues the next initial entry, if the buffer has left that to its reader.
   *
   * @returns false if none is left
   */
  addInitial?(): boolean;
  /**
   * Called before `replace` if the next state is of a different history.
   *
   * @param start - the position at which that one started
   */
  onNewHistory?(start: number): void;
}

// Each buffer matches its subscription's event type.
type AnyWatches = Map<BufferedSubscription<unknown>, ChangeBuffer<unknown>>;

/**
 * The application's subscriptions to the collections of one group.
 *
 * A list is its own history, so late watchers read from the list itself. All but the last item of one command carry the
 * preceding position, so a watcher that resumes misses nothing.
 */
export class Watches {
  readonly #timers: Pick<Env, "after">;
  readonly #watches = new Map<string, AnyWatches>();

  constructor(timers: Pick<Env, "after">) {
    this.#timers = timers;
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0;
  }

  open<T>(name: string, buffer: ChangeBuffer<T>, { signal }: Wait): BufferedSubscription<T> {
    const subscription = new BufferedSubscription(buffer, {
      signal,
      timers: this.#timers,
      onEnd: (ended) => this.#removeSubscription(name, ended),
    });
    if (subscription.isEnded) return subscription;
    const known = this.#watches.get(name) ?? new Map();
    this.#watches.set(name, known.set(subscription, buffer));
    return subscription;
  }

  /** @param state - as it is after the last change */
  onChanges(changes: readonly ItemChange[], state: CollectionsState): void {
    const reported = new Map<BufferedSubscription<unknown>, number>();
    for (const change of changes) {
      for (const [subscription, buffer] of this.#watches.get(change.collection) ?? []) {
        guarded(subscription, () => buffer.add(change, state.find(change.collection), state.position));
        reported.set(subscription, (reported.get(subscription) ?? 0) + 1);
      }
    }
    for (const [subscription, count] of reported) subscription.wake(count);
  }

  onNewHistory(start: number): void {
    for (const watches of this.#watches.values()) for (const buffer of watches.values()) buffer.onNewHistory?.(start);
  }

  replace(before: CollectionsState | undefined, after: CollectionsState): void {
    for (const [name, watches] of this.#watches) {
      for (const [subscription, buffer] of watches) {
        guarded(subscription, () => buffer.replace(before?.find(name), after.find(name), after.position));
        subscription.wake();
      }
    }
  }

  close(): void {
    for (const watches of [...this.#watches.values()])
      for (const subscription of [...watches.keys()]) subscription.end();
  }

  #removeSubscription(name: string, subscription: object): void {
    const watches = this.#watches.get(name);
    watches?.delete(subscription as BufferedSubscription<unknown>);
    if (watches?.size === 0) this.#watches.delete(name);
  }
}

/** A buffer runs application callbacks such as `where`. If one throws, the subscription ends. */
function guarded(subscription: BufferedSubscription<unknown>, work: () => void): void {
  try {
    work();
  } catch (reason) {
    subscription.end({ reason });
  }
}
