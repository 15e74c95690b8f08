/** Erasure runs: members remove values from collections and call `compact()`, and the run then searches their files for those values. */
export { runErasure } from "./run.ts";
