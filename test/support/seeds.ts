const count = Number(process.env["MOSAIK_TEST_SEEDS"] ?? 1);
if (!Number.isSafeInteger(count) || count < 1) throw new Error("MOSAIK_TEST_SEEDS must be a whole number above 0");

/**
 * The seeds of a scenario that names none. `npm test` runs one, and `npm run test:full` sets `MOSAIK_TEST_SEEDS` to run more. Expensive property tests
 * multiply their number of runs by the length.
 */
export const SEEDS: readonly number[] = Array.from({ length: count }, (_, at) => at + 1);
