import { SeededRandom } from "../../../src/env/index.ts";

/** Random choices that depend only on a seed. The functions may be destructured. */
export class Choices {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed, "sql");
  }

  readonly int = (min: number, max: number): number => this.#random.between(min, max);
  readonly chance = (probability: number): boolean => this.#fraction() < probability;
  readonly pick = <const T extends unknown[]>(...values: T): T[number] => this.#random.pick(values);
  readonly list = <T>(min: number, max: number, make: () => T): T[] =>
    Array.from({ length: this.int(min, max) }, () => make());

  /** Calls one of the functions, with a probability in proportion to its weight. */
  readonly weighted = <T>(...choices: (readonly [weight: number, make: () => T])[]): T => {
    let left = this.#fraction() * choices.reduce((sum, [weight]) => sum + weight, 0);
    const [, make] = choices.find(([weight]) => (left -= weight) < 0)!;
    return make();
  };

  /** Cuts a list into runs of random length. */
  readonly runs = <T>(items: readonly T[], lengthMax: number): T[][] => {
    const left = [...items];
    const runs: T[][] = [];
    while (left.length > 0) runs.push(left.splice(0, this.int(1, lengthMax)));
    return runs;
  };

  #fraction(): number {
    return this.#random.uint32() / 0x1_0000_0000;
  }
}
