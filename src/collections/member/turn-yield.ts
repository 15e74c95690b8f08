import { type KeyWaitQueue, type QueuedCall, TURN_MS } from "../state/index.ts";

/**
 * Holds back the library's own changes to a collection while a queued call has its turn there, because they would make
 * it conflict forever.
 *
 * Such commands take no place in the group's line, where each would cost a round trip and block all others. Their
 * sender waits instead, and only for one call, so that a steady stream of transactions cannot starve it.
 */
export class TurnYield {
  #awaited: { readonly call: QueuedCall; readonly endsMs: number } | undefined;

  /**
   * Call it only when a command is due, and again after each change.
   *
   * @returns how much longer to wait at most, or 0 to send the command now
   */
  waitMs(line: KeyWaitQueue, collections: readonly string[], nowMs: number): number {
    if (this.#awaited === undefined) {
      const call = line.size === 0 ? undefined : collections.map((name) => line.turnIn(name)).find(Boolean);
      if (call === undefined) return 0;
      this.#awaited = { call, endsMs: nowMs + TURN_MS };
    }
    const { call, endsMs } = this.#awaited;
    if (nowMs < endsMs && line.has(call.client, call.number)) return endsMs - nowMs;
    this.#awaited = undefined;
    return 0;
  }
}
