function wholeNumber(name: string): number {
  const value = Number(process.env[name] ?? 1);
  if (!Number.isSafeInteger(value) || value < 1) throw new Error(`${name} must be a whole number above 0`);
  return value;
}

/** `npm run test:full` sets this from the date. */
export const FIRST_SEED = wholeNumber("MOSAIK_TEST_SEED");

/** The seeds of a scenario that names none. Expensive property tests multiply their number of runs by the length. */
export const SEEDS: readonly number[] = Array.from(
  { length: wholeNumber("MOSAIK_TEST_SEEDS") },
  (_, at) => FIRST_SEED + at,
);

/** Of the seeds that a scenario names, `npm test` runs the first, a run with fresh seeds the others, and a run with several seeds all. */
export function seedsToRun(named: readonly number[] = SEEDS): readonly number[] {
  if (named === SEEDS || SEEDS.length > 1) return named;
  return FIRST_SEED === 1 ? named.slice(0, 1) : named.slice(1);
}
