import type { PeerDirectory } from "../discovery/index.ts";
import type { Scope } from "../env/index.ts";
import type { UniqueId } from "../identity/index.ts";

const PAUSE_MIN_MS = 1_000;
const PAUSE_MAX_MS = 10_000;

/**
 * Lists this node's consumers in its catalog entry, so that a new producer knows which ones to expect. Each update is
 * gossiped to all nodes, so the pause between updates doubles for as long as consumers keep opening and closing.
 */
export class ConsumerAdvertiser {
  readonly #directory: PeerDirectory;
  readonly #scope: Scope;
  /** By stream, oldest first. */
  readonly #counts = new Map<UniqueId, number>();
  #hasChanged = false;
  #isScheduled = false;

  constructor(directory: PeerDirectory, scope: Scope) {
    this.#directory = directory;
    this.#scope = scope;
  }

  count(stream: UniqueId, change: 1 | -1): void {
    const count = (this.#counts.get(stream) ?? 0) + change;
    if (count <= 0) this.#counts.delete(stream);
    else this.#counts.set(stream, count);
    this.#hasChanged = true;
    if (!this.#isScheduled) this.#scheduleUpdate(0);
  }

  /** Takes effect immediately, so that the producers of a closing node do not wait for its consumers. */
  withdrawAll(): void {
    this.#counts.clear();
    this.#directory.advertiseConsumers([]);
  }

  #scheduleUpdate(pauseMs: number): void {
    this.#isScheduled = true;
    this.#scope.after(pauseMs, () => {
      this.#isScheduled = false;
      if (!this.#hasChanged) return;
      this.#hasChanged = false;
      this.#scheduleUpdate(Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, 2 * pauseMs)));
      this.#directory.advertiseConsumers([...this.#counts].map(([stream, count]) => ({ stream, count })));
    });
  }
}
