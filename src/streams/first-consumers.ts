import { LIMITS, type Scope, SHUTDOWN } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { StreamContext } from "./context.ts";

/** Nothing reports the end of a node's bootstrap, so it is polled. */
const POLL_MS = 20;

export interface FirstConsumersOptions {
  readonly context: StreamContext;
  readonly scope: Scope;
  readonly stream: UniqueId;
  readonly name: string;
  /** The peer of each admitted consumer. */
  readonly connected: () => readonly PeerId[];
  /** Called when the first values no longer have to be kept. */
  readonly onSettled: () => void;
}

/** Decides which consumers are owed the first values of a producer, and how long the producer keeps those values. */
export class FirstConsumers {
  /** Whether values were sent, and some consumers are still expected. */
  arePending = false;
  readonly #options: FirstConsumersOptions;
  readonly #rejected = new Set<PeerId>();
  #firstValueMs: number | undefined;

  constructor(options: FirstConsumersOptions) {
    this.#options = options;
  }

  /** Must be called before each value. */
  onValue(): void {
    if (this.#firstValueMs !== undefined) return;
    this.#firstValueMs = this.#nowMs;
    this.#poll(SHUTDOWN.release.flushMs);
  }

  /** A rejected peer is not awaited. If it is admitted later, as a standby is, it gets no earlier values. */
  onRejected(peer: PeerId): void {
    if (!this.#isNew) return;
    const { directory } = this.#options.context;
    for (const id of this.#rejected) if (directory.peer(id) === undefined) this.#rejected.delete(id);
    this.#rejected.add(peer);
  }

  /** Whether a consumer that connects for the first time was already waiting when the first value was sent. */
  includes(peer: PeerId, sinceMs: number): boolean {
    if (this.#firstValueMs === undefined) return false;
    return this.#isNew && sinceMs < this.#firstValueMs && !this.#rejected.has(peer);
  }

  get #isNew(): boolean {
    return this.#firstValueMs === undefined || this.#nowMs - this.#firstValueMs < LIMITS.streamSubstreamKeptMs;
  }

  /** It counts polls instead of reading the clock, because no consumer can connect while the event loop is blocked. */
  #poll(leftMs: number): void {
    const { context, scope, name, onSettled } = this.#options;
    const missing = this.#findMissingPeer();
    this.arePending = leftMs > POLL_MS && (missing !== undefined || context.directory.isJoining);
    if (this.arePending) return void scope.after(POLL_MS, () => this.#poll(leftMs - POLL_MS));
    // Not a warning, because the consumer may have chosen other producers.
    if (missing !== undefined) {
      const fields = { stream: name, peer: UniqueId.short(missing) };
      context.logger.info(fields, "a consumer did not connect in time for a new producer's first values");
    }
    onSettled();
  }

  #findMissingPeer(): PeerId | undefined {
    const { context, stream, connected } = this.#options;
    const links = new Map<PeerId, number>();
    for (const id of connected()) links.set(id, (links.get(id) ?? 0) + 1);
    for (const [id, count] of context.directory.consuming(stream))
      if (count > (links.get(id) ?? 0) && !this.#rejected.has(id)) return id;
    return undefined;
  }

  get #nowMs(): number {
    return this.#options.context.env.clock.monotonicMs();
  }
}
