/**
 * The deterministic simulator: runs whole nodes in one process, on virtual time, from one seed.
 *
 * A test calls `simulate` with a scenario, which starts nodes and groups, partitions, crashes and restarts them, and
 * makes assertions. The nodes run production code. Only the clock, network and disk are replaced (`VirtualWorld`,
 * `MemoryNetwork`, `SimDisk`), so a seed always produces the same history. Raft's invariants are checked after every
 * event. At the end, each result is compared with a replay of the log.
 *
 * The random runs of `npm run sim` are in `test/sim/random`, and are not part of the package. See
 * `docs/internals/simulator.md`.
 */
export type { Faults } from "./background-faults.ts";
export {
  type Scenario,
  type Sim,
  type SimApp,
  type SimLinkOptions,
  type SimMember,
  type SimNode,
  type SimulateOptions,
  simulate,
} from "./simulate.ts";
