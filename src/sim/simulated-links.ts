import type { Address, SharedLink } from "../transport/index.ts";

/** One direction of the link between two hosts. */
export interface LinkSpeed {
  /** Added to the usual delay. */
  readonly delayUs: number;
  /** Undefined means no limit. */
  readonly bytesPerSecond?: number | undefined;
}

/** TCP sends until a router's queue is full, so each busy connection delays the others by about this long. */
const QUEUE_US = 50_000;
/** The largest send buffer of a socket on Linux, by default. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;

/** The distance between hosts. Unlike a fault, a link lasts, and follows a host to a new address. */
export class SimulatedLinks {
  /**
   * Returns the speed between two hosts, by name, for which `set` was not called. It is asked once. Default: no limit
   * and no extra delay.
   */
  defaultOf: ((from: string, to: string) => LinkSpeed | undefined) | undefined;
  readonly #nowUs: () => number;
  readonly #nameOf: (address: Address) => string | undefined;
  readonly #links = new Map<string, Link | undefined>();

  constructor(nowUs: () => number, nameOf: (address: Address) => string | undefined) {
    this.#nowUs = nowUs;
    this.#nameOf = nameOf;
  }

  /** Sets one direction between two hosts, by name. Bytes in flight keep their time of arrival. */
  set(from: string, to: string, speed: LinkSpeed): void {
    this.#links.set(keyOf(from, to), new Link(speed, this.#nowUs));
  }

  between(fromAddress: Address, toAddress: Address): SharedLink | undefined {
    if (this.#links.size === 0 && this.defaultOf === undefined) return undefined;
    const [from, to] = [this.#nameOf(fromAddress), this.#nameOf(toAddress)];
    if (from === undefined || to === undefined || from === to) return undefined;
    const key = keyOf(from, to);
    if (!this.#links.has(key)) {
      const speed = this.defaultOf?.(from, to);
      this.#links.set(key, speed && new Link(speed, this.#nowUs));
    }
    return this.#links.get(key);
  }
}

class Link implements SharedLink {
  readonly delayUs: number;
  readonly windowBytes: number;
  readonly #bytesPerUs: number;
  readonly #nowUs: () => number;
  #freeAtUs = 0;

  constructor({ delayUs, bytesPerSecond = Number.POSITIVE_INFINITY }: LinkSpeed, nowUs: () => number) {
    this.delayUs = delayUs;
    this.#bytesPerUs = bytesPerSecond / 1_000_000;
    this.windowBytes = Math.min(WINDOW_BYTES_MAX, this.#bytesPerUs * (delayUs + QUEUE_US));
    this.#nowUs = nowUs;
  }

  enqueue(bytes: number): number {
    const nowUs = this.#nowUs();
    this.#freeAtUs = Math.max(this.#freeAtUs, nowUs) + Math.ceil(bytes / this.#bytesPerUs);
    return this.#freeAtUs - nowUs;
  }
}

function keyOf(from: string, to: string): string {
  return `${from}\n${to}`;
}
