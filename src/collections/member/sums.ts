import type { Key } from "../keys.ts";
import { textOfKey } from "../state/index.ts";

/** What one increment expects to add to. */
export interface Prediction {
  /** The sum of an earlier increment of this process that has no result yet. Undefined if there is none, so the replica has the best guess. */
  earlier(): number | undefined;
  /** Records the number that the key holds after this call. */
  leaves(sum: number): void;
  end(): void;
}

/**
 * The sums of this process's pending increments, so that the next one can build on them without waiting for a round trip. The group checks each
 * prediction, so a wrong one only costs a retry.
 */
export class PendingSums {
  readonly #last = new Map<string, { readonly call: number; readonly sum: number }>();
  #calls = 0;

  predict(collection: string, key: Key): Prediction {
    const id = `${collection.length}/${collection}${textOfKey(key)}`;
    const call = ++this.#calls;
    return {
      earlier: () => {
        const last = this.#last.get(id);
        return last !== undefined && last.call < call ? last.sum : undefined;
      },
      leaves: (sum) => void this.#last.set(id, { call, sum }),
      end: () => {
        if (this.#last.get(id)?.call === call) this.#last.delete(id);
      },
    };
  }
}
