import type { Env, Timer } from "../../env/index.ts";
import { addressBucket } from "../address.ts";
import { FairQueue } from "../fair-queue.ts";

/**
 * Starts a few TLS handshakes per event-loop tick, round-robin by client address.
 *
 * Answering a ClientHello blocks for a few milliseconds of key exchange and signing, so a thousand simultaneous
 * clients would otherwise stall the process. `ConnectionLimits` limits how many handshakes are queued.
 */
export class HandshakeQueue {
  readonly #env: Env;
  readonly #perTurnMax: number;
  /** Handshakes that wait, by client address. */
  readonly #waiting = new FairQueue<() => void>();
  #turn: Timer | undefined;

  constructor(env: Env, perTurnMax: number) {
    this.#env = env;
    this.#perTurnMax = perTurnMax;
  }

  /** @returns a function that removes the handshake. It has no effect after the handshake has started */
  add(host: string, begin: () => void): () => void {
    const leave = this.#waiting.add(addressBucket(host), begin);
    this.#turn ??= this.#env.after(0, () => this.#startNextHandshakes());
    return leave;
  }

  #startNextHandshakes(): void {
    this.#turn = undefined;
    for (let left = this.#perTurnMax; left > 0; left--) this.#waiting.take()?.();
    if (!this.#waiting.isEmpty) this.#turn ??= this.#env.after(0, () => this.#startNextHandshakes());
  }
}
