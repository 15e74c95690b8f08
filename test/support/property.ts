/**
 * fast-check with a fixed seed, so that a commit passes or fails alike in each run. `MOSAIK_TEST_SEED=7 npm test` tries other inputs.
 */
// biome-ignore lint/style/noRestrictedImports: all other files get it from here
import fc from "fast-check";
import { FIRST_SEED } from "./seeds.ts";

fc.configureGlobal({ seed: FIRST_SEED });

export default fc;
