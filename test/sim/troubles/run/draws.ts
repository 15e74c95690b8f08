import type { SeededRandom } from "../../../../src/env/index.ts";

/** The number of cases that a seed draws for each cell. */
export const VARIANTS = 3;

/**
 * Draws the sizes, rates and lengths of one case. Each has up to three ranges, usually on different sides of a limit in the code, and the variants
 * of a cell together cover all of them. A value depends only on its name, so all builds and all repeats of a case get the same one.
 */
export class Draws {
  /** What was drawn so far, for the report. */
  readonly values: Record<string, number | string> = {};
  readonly #random: SeededRandom;
  readonly #variant: number;

  /** @param random - the same for all variants of a cell */
  constructor(random: SeededRandom, variant: number) {
    this.#random = random;
    this.#variant = variant;
  }

  /** Returns a whole number from one of the ranges, each of which includes its ends. */
  number(name: string, ...ranges: readonly Range[]): number {
    const [from, to] = this.#choose(name, ranges);
    const value = this.#random.fork(`${name}/${this.#variant}`).between(from, to);
    this.values[name] = value;
    return value;
  }

  oneOf<const Choice extends string>(name: string, ...choices: readonly Choice[]): Choice {
    const choice = this.#choose(name, choices);
    this.values[name] = choice;
    return choice;
  }

  #choose<T>(name: string, choices: readonly T[]): T {
    const random = this.#random.fork(name);
    const [first, step] = [random.below(choices.length), random.pick([1, choices.length - 1])];
    return choices[(first + step * this.#variant) % choices.length] as T;
  }
}

export type Range = readonly [from: number, to: number];
