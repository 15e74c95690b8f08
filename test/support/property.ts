/**
 * fast-check with a fixed seed, so that a commit passes or fails alike in each run. `MOSAIK_PROPERTY_SEED=7 npm test` tries other inputs.
 */
// biome-ignore lint/style/noRestrictedImports: all other files get it from here
import fc from "fast-check";

const seed = Number(process.env["MOSAIK_PROPERTY_SEED"] ?? 1);
if (!Number.isSafeInteger(seed)) throw new Error("MOSAIK_PROPERTY_SEED must be a whole number");
fc.configureGlobal({ seed });

export default fc;
