import { SEEDS } from "../../support/seeds.ts";
import { Bench } from "./fixtures.ts";

/** Runs a test of discovery once for each seed. */
export function underSeeds(body: (bench: Bench) => Promise<void>): () => Promise<void> {
  return async () => {
    for (const seed of SEEDS) {
      const bench = new Bench(seed);
      await bench.world.run(() => body(bench));
    }
  };
}
