import { backoffMs } from "../../env/index.ts";
import type { BootstrapAddressesInit } from "./bootstrap-addresses.ts";
import { type BootstrapItem, type BootstrapSource, sourcesOf } from "./bootstrap-items.ts";

const RETRY_MS = { firstMs: 100, maxMs: 5_000 };
/** While this node has neighbours, a source that does not answer can wait longer. */
const IDLE_RETRY_MS = { firstMs: 100, maxMs: 30_000 };
/** An urgent source is dialled again within this time. An answer of this age still counts for a new inquiry. */
export const URGENT_RETRY_MS = { firstMs: 100, maxMs: 1_000 };

interface BootstrapBackoffInit extends Pick<BootstrapAddressesInit, "env" | "scope" | "hasNeighbours"> {
  readonly items: () => readonly BootstrapItem[];
  /** Called when the back-off of a source has ended. */
  readonly onDue: () => void;
}

/** Schedules the next dial of each source. A source has at most one timer, so a new delay replaces the previous one. */
export class BootstrapBackoff {
  readonly #init: BootstrapBackoffInit;

  constructor(init: BootstrapBackoffInit) {
    this.#init = init;
  }

  retryMs(failures: number, isUrgent = false): number {
    const { env, hasNeighbours } = this.#init;
    if (isUrgent) return backoffMs(failures, URGENT_RETRY_MS, env.random);
    return backoffMs(failures, hasNeighbours() ? IDLE_RETRY_MS : RETRY_MS, env.random);
  }

  scheduleDial(source: BootstrapSource, delayMs: number): void {
    source.timer?.cancel();
    source.timer = this.#init.scope.after(delayMs, () => {
      source.timer = undefined;
      this.#init.onDue();
    });
  }

  /** Ends the back-off of sources that have rejected our tickets or our secret. */
  retryRefused(): void {
    for (const source of sourcesOf(this.#init.items())) {
      if (source.isRefused && source.timer !== undefined) this.scheduleDial(source, this.retryMs(1));
    }
  }

  /**
   * Ends the back-off of all sources, because this node has just lost its last neighbour. Sources that disconnect
   * quickly keep theirs.
   */
  skip(): void {
    for (const source of sourcesOf(this.#init.items())) {
      if (source.breaks > 0) continue;
      source.timer?.cancel();
      source.timer = undefined;
      source.failures = 0;
    }
  }

  /** Delays all dials, because a peer has closed our last link on purpose. */
  delayAllDials(): void {
    for (const source of sourcesOf(this.#init.items())) {
      if (source.timer === undefined && !source.isDialling) this.scheduleDial(source, this.retryMs(6));
    }
  }
}
