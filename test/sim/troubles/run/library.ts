// All that a run uses of a build. The same lines are bundled in the source of each release, so every path here must exist since 0.10.0.
// A release therefore runs in its own simulator, and the other files of this folder import only types from `src`.
export { openClient } from "../../../../src/client/client.ts";
export { SeededRandom } from "../../../../src/env/index.ts";
export { PROBLEM_KINDS } from "../../../../src/env/problem-kinds.ts";
export {
  defineLocks,
  defineMachine,
  defineMap,
  defineQueue,
  defineService,
  defineTopic,
  deliverJobs,
  emit,
  setTimer,
} from "../../../../src/index.ts";
export { Director } from "../../../../src/sim/simulate.ts";
export { Simulation } from "../../../../src/sim/simulation.ts";
export { defineDatabase, openDatabase } from "../../../../src/sqlite/index.ts";
export { simulatedGateway } from "../../../../test/support/gateway.ts";
