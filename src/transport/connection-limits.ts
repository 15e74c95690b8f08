import { LIMITS } from "../env/index.ts";
import { addressBucket } from "./address.ts";

/** Limits of incoming connections. `LIMITS` has the defaults and the reasons. */
export interface TransportLimits {
  readonly handshakeTimeoutMs: number;
  readonly handshakesInProgressMax: number;
  readonly handshakesPerAddressMax: number;
  readonly connectionsPerAddressMax: number;
  readonly connectionsMax: number;
}

export function transportLimits(overrides: Partial<TransportLimits> = {}): TransportLimits {
  return {
    handshakeTimeoutMs: overrides.handshakeTimeoutMs ?? LIMITS.handshakeTimeoutMs,
    handshakesInProgressMax: overrides.handshakesInProgressMax ?? LIMITS.handshakesInProgressMax,
    handshakesPerAddressMax: overrides.handshakesPerAddressMax ?? LIMITS.handshakesPerAddressMax,
    connectionsPerAddressMax: overrides.connectionsPerAddressMax ?? LIMITS.connectionsPerAddressMax,
    connectionsMax: overrides.connectionsMax ?? LIMITS.connectionsMax,
  };
}

/** Counts of incoming connections. 0 <= handshakes <= connections. */
interface Usage {
  handshakes: number;
  connections: number;
}

/** The slot of one incoming connection within the limits. Both methods are idempotent. */
export interface Slot {
  /** Called when the peer has proved that it belongs to the network. The connection still counts as a connection. */
  endHandshake(): void;
  /** Frees the slot when the connection closes. */
  release(): void;
}

/**
 * Enforces the limits of incoming connections, in total and by remote address. Dials are our own choice and are not
 * counted.
 *
 * Handshakes have low limits because any unauthenticated peer can start one. Authenticated connections have high
 * limits because one process may have a thousand consumers.
 */
export class ConnectionLimits {
  readonly #limits: TransportLimits;
  readonly #all: Usage = { handshakes: 0, connections: 0 };
  readonly #byAddress = new Map<string, Usage>();

  constructor(limits: TransportLimits) {
    this.#limits = limits;
  }

  /** Counts a connection. Returns undefined if a limit is reached, and the caller drops the connection. */
  enter(host: string): Slot | undefined {
    const bucket = addressBucket(host);
    const here = this.#byAddress.get(bucket) ?? { handshakes: 0, connections: 0 };
    if (
      this.#all.connections >= this.#limits.connectionsMax ||
      this.#all.handshakes >= this.#limits.handshakesInProgressMax ||
      here.connections >= this.#limits.connectionsPerAddressMax ||
      here.handshakes >= this.#limits.handshakesPerAddressMax
    ) {
      return undefined;
    }
    this.#byAddress.set(bucket, here);
    this.#addUsage(here, 1, 1);
    return this.#createSlot(bucket, here);
  }

  #createSlot(bucket: string, here: Usage): Slot {
    let isHandshaking = true;
    let isReleased = false;
    const endHandshake = (): void => {
      if (isHandshaking) this.#addUsage(here, -1, 0);
      isHandshaking = false;
    };
    const release = (): void => {
      if (isReleased) return;
      isReleased = true;
      endHandshake();
      this.#addUsage(here, 0, -1);
      if (here.connections === 0) this.#byAddress.delete(bucket);
    };
    return { endHandshake, release };
  }

  #addUsage(here: Usage, handshakes: number, connections: number): void {
    for (const usage of [this.#all, here]) {
      usage.handshakes += handshakes;
      usage.connections += connections;
    }
  }
}
