// All that a run uses of a build. The same lines are bundled in the source of the latest release, so every path here must exist there.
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
