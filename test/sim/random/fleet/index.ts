/**
 * Fleet runs: a StatefulSet behind one DNS name, in the situations that tempt its pods to form a second group, to start empty, or to lose their quorum.
 *
 * - `plan.ts` picks the options and acts of a seed, and `run.ts` executes them.
 * - The acts are in `network-acts.ts`, `disk-acts.ts` and `deploy-acts.ts`, and `stage.ts` has what they share.
 * - `pods.ts` starts and stops the processes, `images.ts` picks their code, and `application.ts` checks what a user of the ready ones sees.
 */
export { releasedImage } from "./images.ts";
export { runFleet } from "./run.ts";
