import { LIMITS } from "../../env/index.ts";
import { overloaded } from "./calls.ts";

/** Renewals and releases may use a little more than other commands. */
const SHARE = { write: 1 / 2, urgent: 5 / 8 } as const;

/**
 * Keeps the commands of remote clients within a share of the proposer's window, so that the member's own writes
 * continue.
 */
export class WindowShare {
  #entries = 0;
  #bytes = 0;

  /** True if half of the share would still be free after one more command of this size. */
  isHalfFreeAfter(bytes: number): boolean {
    return this.#fits(1, bytes, SHARE.write / 2);
  }

  /** @throws `overloaded`, without calling `send` */
  async use<T>(
    { entries = 1, bytes, isUrgent = false }: { entries?: number; bytes: number; isUrgent?: boolean },
    send: () => Promise<T>,
  ): Promise<T> {
    if (!this.#fits(entries, bytes, isUrgent ? SHARE.urgent : SHARE.write))
      throw overloaded("this gateway has too many writes in flight");
    this.#entries += entries;
    this.#bytes += bytes;
    try {
      return await send();
    } finally {
      this.#entries -= entries;
      this.#bytes -= bytes;
    }
  }

  #fits(entries: number, bytes: number, share: number): boolean {
    return (
      this.#entries + entries <= share * LIMITS.windowEntriesMax && this.#bytes + bytes <= share * LIMITS.windowBytesMax
    );
  }
}
