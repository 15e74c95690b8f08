import { deepEqual } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../../support/property.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { weighted } from "./inputs.ts";
import { type Cast, covered, labelOf, run } from "./run.ts";
import { bursts, fitsTransaction, methodOf, program, type Step, sweep, TARGETS } from "./steps.ts";

const seed = fc.noShrink(fc.nat());
const hasCodec = weighted([3, [false]], [1, [true]]);

/** @param scale - multiplies the number of random programs */
export function testModel(title: string, loadCast: () => Promise<Cast>, scale: number): void {
  const check = async (steps: fc.Arbitrary<Step[]>, runs: number): Promise<void> => {
    const cast = await loadCast();
    const property = fc.asyncProperty(steps, hasCodec, seed, (all, ...rest) => run(all, ...rest, cast));
    await fc.assert(property, { numRuns: runs * scale * SEEDS.length });
  };

  describe(`collections ${title}`, () => {
    it("every method matches the model with every option, inside and outside a transaction", async () => {
      covered.clear();
      const cast = await loadCast();
      // The sweep is too long to shrink or print. The error names the failing step and the state before it.
      for (const [steps, worldSeed] of fc.sample(fc.tuple(sweep(), seed), SEEDS.length))
        await run(steps, false, worldSeed, cast);
      const required = TARGETS.flatMap((target) =>
        ["", ...Object.keys(methodOf(target).options)].flatMap((option) => [
          labelOf(target, false, option),
          labelOf(target, fitsTransaction(target), option),
        ]),
      );
      deepEqual(
        required.filter((label) => !covered.has(label)),
        [],
      );
    });

    it("random programs with transactions and concurrent calls match the model", () => check(program, 4));
    it("bursts of writes in one tick match the model", () => check(bursts, 2));
  });
}
