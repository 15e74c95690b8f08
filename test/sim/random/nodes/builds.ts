import type { SeededRandom } from "../../../../src/env/index.ts";
import type { AnyMachine, GroupCode } from "../../../../src/groups/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { type Problem, type Release, workloadMachine } from "./workload-machine.ts";

export const USUAL: Release = { isMended: true, version: 1 };
const FLAWED: Release = { isMended: false, version: 1 };
const SECOND: Release = { isMended: true, version: 2 };
/**
 * The largest number of commands on whose effect members may disagree. Each time one member loses its state, and waits twice as long as before for
 * another one.
 */
const DISPUTES_MAX = 4;
const SAVED_STATE = /\/snapshot-0{32}$/;

/** The state machine of a run, and how it changes. */
export interface BuildPlan {
  /** The reasons why some commands throw. */
  readonly flaws: readonly Problem[];
  /**
   * Names of the nodes on which `frail` commands throw. They are a minority, since the effect of a command is promised only while a majority can
   * apply it.
   */
  readonly weak: ReadonlySet<string>;
  /** Each deploy brings the next one. */
  readonly releases: readonly [Release, ...Release[]];
  /** `settleMs`: the group agrees on what a deploy brought after this time. */
  readonly code: Pick<GroupCode, "settleMs">;
}

const NO_DEPLOY: Pick<BuildPlan, "releases" | "code"> = { releases: [USUAL], code: {} };
/** In a run that takes the second version back, the group never agrees on that version. */
const HISTORIES: readonly Pick<BuildPlan, "releases" | "code">[] = [
  { releases: [FLAWED, USUAL], code: {} },
  { releases: [USUAL, SECOND, USUAL], code: {} },
  { releases: [FLAWED, SECOND], code: { settleMs: 2_000 } },
];

/**
 * @param `founders` - the names of the initial members
 * @param isUpdated - the run has deploys
 */
export function drawBuilds(
  random: SeededRandom,
  initialMembers: readonly string[],
  expect: number,
  isUpdated: boolean,
): BuildPlan {
  const problems = random.pick<readonly Problem[]>([[], ["always"], ["always", "frail"], ["frail"]]);
  // One of three voters, or two of five.
  const weak = new Set<string>();
  while (problems.includes("frail") && weak.size < Math.floor((expect - 1) / 2)) weak.add(random.pick(initialMembers));
  const history = isUpdated && random.chance(1, 2) ? random.pick(HISTORIES) : NO_DEPLOY;
  return { ...history, flaws: history.releases.includes(FLAWED) ? [...problems, "former"] : problems, weak };
}

/** The builds that nodes run. A process keeps the release of its start. */
export class Builds {
  /** Returns the state machine that a node gets by mistake, if any. */
  substitute: ((node: SimulatedNode) => AnyMachine | undefined) | undefined;
  /** Only in half of the runs, because a state machine without keys takes a shorter path. */
  readonly keepsKeys: boolean;
  readonly #random: SeededRandom;
  readonly #plan: BuildPlan;
  readonly #running = new Map<string, Release>();
  /** The `frail` commands that have succeeded, as `node/input`. */
  readonly #succeeded = new Set<string>();
  #next = 1;
  #isInFlight = false;
  #disputes = 0;
  #drifting: SimulatedNode | undefined;

  constructor(random: SeededRandom, plan: BuildPlan) {
    this.#random = random;
    this.#plan = plan;
    this.keepsKeys = random.fork("keys").chance(1, 2);
  }

  /** The release of the last deploy that began. */
  get release(): Release {
    return this.#plan.releases[this.#next - 1] as Release;
  }

  /** True if no more deploys follow. */
  get isLast(): boolean {
    return this.#next === this.#plan.releases.length;
  }

  get isInFlight(): boolean {
    return this.#isInFlight;
  }

  /** Begins a deploy: each process that starts from now on has the next release. @returns a function that ends the deploy */
  deploy(): () => void {
    if (!this.isLast) this.#next++;
    this.#isInFlight = true;
    return () => {
      this.#isInFlight = false;
    };
  }

  hasRelease({ name }: SimulatedNode): boolean {
    return this.#running.get(name) === this.release;
  }

  /**
   * Makes the machine of the process that starts now. A member cannot tell a command that throws before its saved state from a changed build, and
   * waits for an operator. So only a process without a saved state throws for a `frail` command that its node has applied before.
   */
  machineOf({ name, disk, machine: { life } }: SimulatedNode): ReturnType<typeof workloadMachine> {
    const random = this.#random.fork(`${name}/${life}`);
    const isWeak = this.#plan.weak.has(name);
    const hasSavedState = disk instanceof FileDisk && disk.files.paths().some((path) => SAVED_STATE.test(path));
    const isFrail = (input: string): boolean => {
      if (!isWeak || (hasSavedState && this.#succeeded.has(`${name}/${input}`))) return false;
      const throws = random.fork(input).chance(1, 2);
      if (!throws) this.#succeeded.add(`${name}/${input}`);
      return throws;
    };
    this.#running.set(name, this.release);
    return workloadMachine({
      ...this.release,
      keepsKeys: this.keepsKeys,
      isFrail,
      isDrifting: () => this.#drifting?.name === name,
    });
  }

  /** Gives `note` commands another effect on this node. @returns a function that ends that */
  drift(node: SimulatedNode): () => void {
    this.#drifting = node;
    return () => {
      this.#drifting = undefined;
    };
  }

  /**
   * Draws the flaw of the next command.
   *
   * @param isCounted - the command has an id, so it does no harm if its outcome is unknown for a while
   */
  drawFlaw(random: SeededRandom, isCounted: boolean): Problem | undefined {
    const { flaws } = this.#plan;
    if (flaws.length === 0 || !random.chance(1, 12)) return undefined;
    const problem = random.pick(flaws);
    const isDisputed = problem === "frail" || (problem === "former" && !this.#isUniform);
    if ((problem === "former" && !isCounted) || (isDisputed && this.#disputes >= DISPUTES_MAX)) return "always";
    if (isDisputed) this.#disputes++;
    return problem;
  }

  /**
   * True if an acknowledged command with this flaw keeps its effect, whichever member dies next. A command that throws in the former release does not
   * keep it during a deploy: the members that know the effect may be a minority.
   */
  isPromised(problem: Problem | undefined): boolean {
    return problem !== "former" || (this.release.isMended && this.#isUniform);
  }

  get #isUniform(): boolean {
    return [...this.#running.values()].every((release) => release === this.release);
  }
}
