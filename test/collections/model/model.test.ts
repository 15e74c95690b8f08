/**
 * Compares the whole collections API with a plain in-memory model that follows the guides.
 *
 * Each kind of collection has a file that describes its methods. `steps.ts` generates programs from them, `run.ts` runs a program on virtual time, and
 * `predict.ts` has the rules that all kinds share.
 */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../property.ts";
import { SEEDS } from "../../seeds.ts";
import { weighted } from "./inputs.ts";
import { covered, labelOf, run } from "./run.ts";
import { fitsTransaction, methodOf, program, sweep, TARGETS } from "./steps.ts";

const seed = fc.noShrink(fc.nat());

test("every method matches the model with every option, inside and outside a transaction", async () => {
  // The sweep is too long to shrink or print. The error names the failing step and the state before it.
  for (const [steps, worldSeed] of fc.sample(fc.tuple(sweep(), seed), SEEDS.length)) await run(steps, false, worldSeed);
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

test("random programs with transactions and concurrent calls match the model", async () => {
  const hasCodec = weighted([3, [false]], [1, [true]]);
  await fc.assert(fc.asyncProperty(program, hasCodec, seed, run), { numRuns: 4 * SEEDS.length });
});
