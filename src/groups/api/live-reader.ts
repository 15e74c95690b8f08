import { BufferedSubscription, type EventBuffer, MosaikError } from "../../env/index.ts";
import { decodeMessagePackText, encodeMessagePackText } from "../../wire/index.ts";
import type { Positioned } from "../machine/types.ts";

/**
 * Encodes a live query or its result, so that it can be compared and shared.
 *
 * @throws `not-encodable`
 */
export function liveTextOf(value: unknown, name: "query" | "result"): string {
  return encodeMessagePackText(value, 3, name);
}

/** Returns a new copy on each call. */
export function liveValueOf(text: string): unknown {
  return decodeMessagePackText(text, 3);
}

/** One loop over a live query. It holds only the latest result, and decodes it when the loop asks for it. */
export class LiveReader implements EventBuffer<Positioned<unknown>> {
  readonly subscription: BufferedSubscription<Positioned<unknown>>;
  #latest: Positioned<string> | undefined;
  #takenText: string | undefined;

  /** @param onEnd - called before the constructor returns if the signal has already aborted */
  constructor(signal: AbortSignal | undefined, onEnd: () => void) {
    this.subscription = new BufferedSubscription(this, { signal, onEnd });
  }

  /** Replaces the result that the loop has not taken yet. Returns false if the loop already has an equal one. */
  offer(latest: Positioned<string>): boolean {
    if (this.subscription.isEnded) return false;
    if (latest.result === this.#takenText) {
      // The next comparison then finds the identical string, without reading it.
      this.#takenText = latest.result;
      this.#latest = undefined;
      return false;
    }
    this.#latest = latest;
    this.subscription.wake();
    return true;
  }

  /** Drops the waiting result, which is no longer current. As with `watch`, closing the group is no error. */
  fail(reason: unknown): void {
    this.clear();
    this.subscription.end(MosaikError.is(reason, "closed") ? undefined : { reason });
  }

  take(): { readonly event: Positioned<unknown> } | undefined {
    if (this.#latest === undefined) return undefined;
    const { position, result } = this.#latest;
    this.#latest = undefined;
    this.#takenText = result;
    return { event: { position, result: liveValueOf(result) } };
  }

  clear(): void {
    this.#latest = undefined;
  }
}
