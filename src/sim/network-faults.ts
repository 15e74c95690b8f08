import type { SeededRandom } from "../env/index.ts";
import type { Address, NetworkConditions } from "../transport/index.ts";
import type { FaultCounter, FaultKind } from "./fault-counter.ts";

/** The range of a delay, in microseconds, both ends included. */
export interface DelayRange {
  readonly fromUs: number;
  readonly toUs: number;
}

/** A network fault: it lasts from `NetworkFaults.begin` to `NetworkFaults.end`. */
export interface NetworkFault {
  readonly kind: FaultKind;
  /** True if the fault affects bytes from one address to the other. */
  readonly concerns: (from: Address, to: Address) => boolean;
  readonly isBlocking?: boolean;
  /** Added to the usual delay. */
  readonly delay?: DelayRange;
  /** Readers see the bytes in pieces of any size. */
  readonly isCutting?: boolean;
  /** `delay` and `isCutting` apply in this many cases per million. Default: always. */
  readonly perMillion?: number;
  readonly bytesPerSecond?: number;
}

const USUAL_DELAY: DelayRange = { fromUs: 100, toUs: 1_500 };

/**
 * The network conditions between all addresses: a usual delay, and the network faults that are active now. Each time a
 * fault delays, cuts or holds data, it is counted.
 */
export class NetworkFaults implements NetworkConditions {
  readonly #random: SeededRandom;
  readonly #counter: FaultCounter;
  readonly #disturbances = new Map<NetworkFault, () => void>();
  readonly #usual: DelayRange;
  /** Called when a fault starts. The function that it returns is called when the fault ends. */
  onBegin: (fault: NetworkFault) => () => void = () => () => {};
  /** Called when a fault that held data back has ended. */
  onCleared: () => void = () => {};
  /** Called for each piece that a reader takes. */
  onArrival: (from: Address, to: Address, length: number) => void = () => {};

  constructor(random: SeededRandom, counter: FaultCounter, usual: DelayRange = USUAL_DELAY) {
    this.#random = random;
    this.#counter = counter;
    this.#usual = usual;
  }

  begin(disturbance: NetworkFault): void {
    if (!this.#disturbances.has(disturbance)) this.#disturbances.set(disturbance, this.onBegin(disturbance));
  }

  /** Ends a fault. Idempotent. */
  end(disturbance: NetworkFault): void {
    this.#disturbances.get(disturbance)?.();
    if (this.#disturbances.delete(disturbance) && disturbance.isBlocking === true) this.onCleared();
  }

  /** Ends all faults. */
  clear(): void {
    for (const disturbance of [...this.#disturbances.keys()]) this.end(disturbance);
  }

  delayUs(from: Address, to: Address): number {
    let delayUs = this.#randomDelayUs(this.#usual);
    for (const { kind, delay, perMillion } of this.#faultsBetween(from, to)) {
      if (delay === undefined || this.#escapesFault(perMillion)) continue;
      delayUs += this.#randomDelayUs(delay);
      this.#counter.count(kind);
    }
    return delayUs;
  }

  cutAt(from: Address, to: Address, length: number): number {
    const cut = this.#pickSplitOffset(from, to, length);
    this.onArrival(from, to, cut);
    return cut;
  }

  #pickSplitOffset(from: Address, to: Address, length: number): number {
    for (const { kind, isCutting, perMillion } of this.#faultsBetween(from, to)) {
      if (isCutting !== true || length < 2 || this.#escapesFault(perMillion)) continue;
      this.#counter.count(kind);
      // Half of the pieces are tiny, so that headers and length fields are split, too.
      return this.#random.chance(1, 2)
        ? this.#random.between(1, Math.min(8, length - 1))
        : this.#random.between(1, length - 1);
    }
    return length;
  }

  isBlocked(from: Address, to: Address): boolean {
    let isBlocked = false;
    for (const { kind, isBlocking } of this.#faultsBetween(from, to)) {
      if (isBlocking !== true) continue;
      isBlocked = true;
      this.#counter.count(kind);
    }
    return isBlocked;
  }

  bytesPerSecond(from: Address, to: Address): number | undefined {
    let least: number | undefined;
    for (const { kind, bytesPerSecond } of this.#faultsBetween(from, to)) {
      if (bytesPerSecond === undefined) continue;
      this.#counter.count(kind);
      least = Math.min(least ?? bytesPerSecond, bytesPerSecond);
    }
    return least;
  }

  /** True while any fault holds bytes back. */
  get isBlocking(): boolean {
    return [...this.#disturbances.keys()].some(({ isBlocking }) => isBlocking === true);
  }

  /**
   * True if a fault holds back bytes between these addresses now. This check does not count as an effect of the fault.
   */
  holds(from: Address, to: Address): boolean {
    return [...this.#faultsBetween(from, to)].some(({ isBlocking }) => isBlocking === true);
  }

  #escapesFault(perMillion: number | undefined): boolean {
    return perMillion !== undefined && !this.#random.chance(perMillion, 1_000_000);
  }

  #randomDelayUs({ fromUs, toUs }: DelayRange): number {
    return this.#random.between(fromUs, toUs);
  }

  *#faultsBetween(from: Address, to: Address): Iterable<NetworkFault> {
    for (const disturbance of this.#disturbances.keys()) if (disturbance.concerns(from, to)) yield disturbance;
  }
}
