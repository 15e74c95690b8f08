import type { MachineTimers, PendingTimer } from "../machine/timers.ts";

/** Timers that this member passes over, so that later ones can fire. They stay set. */
export class SkippedTimers<Entry extends { readonly timer: PendingTimer }> {
  readonly #byId = new Map<string, Entry>();
  #timers: MachineTimers | undefined;

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  /** The oldest that are still set. */
  first(countMax: number): PendingTimer[] {
    const first: PendingTimer[] = [];
    for (const { timer } of this.#byId.values()) {
      if (first.length === countMax) break;
      if (this.#timers?.has(timer) === true) first.push(timer);
      else this.#byId.delete(timer.id);
    }
    return first;
  }

  /** Forgets a timer, which stays skipped. */
  delete(timer: PendingTimer): void {
    if (this.#byId.get(timer.id)?.timer === timer) this.#byId.delete(timer.id);
  }

  add(entry: Entry): void {
    // A timer that replaces one with its id goes to the end.
    this.#byId.delete(entry.timer.id);
    this.#byId.set(entry.timer.id, entry);
    this.#timers?.skip(entry.timer);
  }

  /**
   * Called after each change of the state. Forgets the timers that are gone.
   *
   * @returns the oldest of the others
   */
  follow(timers: MachineTimers): Entry | undefined {
    // A rebuild or a snapshot has replaced the state.
    if (timers !== this.#timers) for (const { timer } of this.#byId.values()) timers.skip(timer);
    this.#timers = timers;
    if (this.#byId.size === 0) return undefined;
    for (const { timer } of this.#byId.values()) {
      if (!timers.has(timer)) this.#byId.delete(timer.id);
      // The rest can wait, unless this list has outgrown the state.
      else if (this.#byId.size <= timers.size) break;
    }
    return this.#byId.values().next().value;
  }

  /** Makes all of them due again. */
  resume(): void {
    if (this.isEmpty) return;
    for (const { timer } of this.#byId.values()) this.#timers?.resume(timer);
    this.#byId.clear();
  }
}
