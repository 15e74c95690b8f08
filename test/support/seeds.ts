function wholeNumber(name: string): number {
  const value = Number(process.env[name] ?? 1);
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`${name} must be a whole number above 0`);
  return value;
}

/** It is 1 in `npm test`. The longer tiers set a fresh one. */
export const FIRST_SEED = wholeNumber("MOSAIK_TEST_SEED");

/** The seeds of a scenario that names none. Expensive property tests multiply their number of runs by the length. */
export const SEEDS: readonly number[] = Array.from(
  { length: wholeNumber("MOSAIK_TEST_SEEDS") },
  (_, at) => FIRST_SEED + at,
);

/** Shifts the seeds that a scenario names, so that 1 becomes `FIRST_SEED`. Only a run with several seeds uses more than the first of them. */
export function seedsToRun(named: readonly number[] = SEEDS): readonly number[] {
  if (named === SEEDS) return named;
  return (SEEDS.length > 1 ? named : named.slice(0, 1)).map((seed) => FIRST_SEED - 1 + seed);
}
