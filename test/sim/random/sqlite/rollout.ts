import type { SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { type Build, CURRENT } from "../../../compat/builds/builds.ts";

/** Decides which code each process runs, in a run with members of a release. */
export class Rollout {
  readonly release: Build;
  readonly #random: SeededRandom;
  readonly #builds = new Map<SimulatedNode, Build>();
  /** The code of the processes that start from now on. Undefined: each picks one, so members are upgraded and rolled back. */
  target: Build | undefined;

  constructor(simulation: Simulation, release: Build) {
    this.release = release;
    this.#random = simulation.random.fork("builds");
    const builds = [release, CURRENT];
    simulation.creatorOf = (node) => {
      // The first two processes differ, so that every run has both.
      const first = this.#builds.has(node) ? undefined : builds[this.#builds.size];
      const build = first ?? this.target ?? this.#random.pick(builds);
      simulation.trace.add(node.name, `runs ${build.version}`);
      this.#builds.set(node, build);
      return build.createNode;
    };
  }

  /** The nodes that run other code than `target`. */
  get pending(): readonly SimulatedNode[] {
    return [...this.#builds].filter(([, build]) => build !== this.target).map(([node]) => node);
  }
}
