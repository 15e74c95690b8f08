import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Envelope } from "../../../../src/raft/index.ts";
import type { CorePlan } from "./plan.ts";

/** One copy of a message on its way. */
export interface Delivery {
  readonly envelope: Envelope;
  /** Messages of each direction are numbered. */
  readonly number: number;
  readonly isCopy: boolean;
}

/** Loses, doubles, delays and reorders messages, and cuts members apart. A fault counts when it has an effect. */
export class CoreNetwork {
  readonly counts = { loss: 0, duplication: 0, reorder: 0, cut: 0 };
  readonly #plan: CorePlan;
  readonly #random: SeededRandom;
  readonly #schedule: (delayUs: number, delivery: Delivery) => void;
  /** The directions that are cut, as `from>to`, and whether the cut stopped a message. */
  readonly #cuts = new Map<string, { hasEffect: boolean }>();
  readonly #sent = new Map<string, number>();
  readonly #delivered = new Map<string, number>();
  #isCalm = false;

  constructor(plan: CorePlan, random: SeededRandom, schedule: (delayUs: number, delivery: Delivery) => void) {
    this.#plan = plan;
    this.#random = random;
    this.#schedule = schedule;
  }

  /** Ends all faults. Each message that is sent from now on arrives once, and in order. */
  calm(): void {
    this.#isCalm = true;
    this.#cuts.clear();
  }

  /** Cuts these directions. @returns a function that ends the cut */
  cut(directions: readonly (readonly [string, string])[]): () => void {
    const cut = { hasEffect: false };
    const keys = directions.map(([from, to]) => `${from}>${to}`);
    for (const key of keys) this.#cuts.set(key, cut);
    return () => {
      for (const key of keys) if (this.#cuts.get(key) === cut) this.#cuts.delete(key);
    };
  }

  send(envelope: Envelope): void {
    const direction = `${envelope.from}>${envelope.to}`;
    const number = (this.#sent.get(direction) ?? 0) + 1;
    this.#sent.set(direction, number);
    if (!this.#isCalm && this.#random.chance(this.#plan.lossRate, 1_000)) {
      this.counts.loss++;
      return;
    }
    this.#schedule(this.#drawDelayUs(), { envelope, number, isCopy: false });
    if (!this.#isCalm && this.#random.chance(this.#plan.duplicationRate, 1_000)) {
      this.#schedule(this.#drawDelayUs(), { envelope, number, isCopy: true });
    }
  }

  /** True if the message gets through. */
  arrive({ envelope, number, isCopy }: Delivery): boolean {
    const direction = `${envelope.from}>${envelope.to}`;
    const cut = this.#cuts.get(direction);
    if (cut !== undefined) {
      if (!cut.hasEffect) this.counts.cut++;
      cut.hasEffect = true;
      return false;
    }
    const latest = this.#delivered.get(direction) ?? 0;
    if (isCopy) this.counts.duplication++;
    else if (number < latest) this.counts.reorder++;
    this.#delivered.set(direction, Math.max(latest, number));
    return true;
  }

  #drawDelayUs(): number {
    return this.#isCalm ? 1_000 : 200 + this.#random.below(this.#plan.delayUsMax);
  }
}
