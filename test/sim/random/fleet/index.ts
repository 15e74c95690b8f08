/**
 * Fleet runs: a StatefulSet behind one DNS name, in the situations that tempt its pods to form a second group.
 *
 * - `plan.ts` picks the options and acts of a seed, `run.ts` executes them, and `acts.ts` has the acts.
 * - `pods.ts` starts and stops the processes, and `application.ts` checks what a user of the ready ones sees.
 */
export { runFleet } from "./run.ts";
