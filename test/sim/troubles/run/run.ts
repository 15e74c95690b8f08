// Runs one case: starts the application, lets the lanes work, applies the trouble, removes it, and waits for the open work.
import type { Logger, ProblemCode } from "../../../../src/env/index.ts";
import type { Director } from "../../../../src/sim/simulate.ts";
import { type Deployment, type Library, startApp } from "./application.ts";
import { type Cell, cellNamed } from "./cells.ts";
import { Draws } from "./draws.ts";
import { Lanes } from "./lanes.ts";
import { type LaneName, type LaneResult, Probe, type Span } from "./probe.ts";
import type { Member } from "./scene.ts";

/** A cell with the sizes that a seed draws for it. */
export interface Case {
  readonly cell: string;
  readonly seed: number;
  readonly variant: number;
}

/** A time during which some node reported a problem. */
export interface ReportedProblem extends Span {
  readonly code: ProblemCode;
  readonly severity: "problem" | "advisory" | "note";
  readonly nodes: string[];
}

export interface Run {
  readonly drawn: Draws["values"];
  readonly lanes: Partial<Record<LaneName, LaneResult>>;
  readonly failing: readonly Span[];
  readonly problems: readonly ReportedProblem[];
  /** Why the run did not finish, such as a violated invariant. */
  readonly error?: string;
}

export interface RunOptions {
  /** Each repeat of a case has the same sizes, but a different seed for the simulator and for the moments of the calls. */
  readonly repeat: number;
  /** Gets the members' logs. */
  readonly onLog?: ((line: string) => void) | undefined;
}

/** A new leader waits for the lease of the previous one. */
const SETTLE_MS = 1_500;
const BEFORE_MS = 80;
/** The heavy callers continue for this long after the trouble has started. */
const HEAVY_MS = 40;
const AFTER_MS = 1_000;
/** Work that is still open after this time counts as failed. */
const DRAIN_MS = 30_000;
const RUN_MS_MAX = 600_000;
const POLL_MS = 1_000;

export async function runCase(mosaik: Library, given: Case, { repeat, onLog }: RunOptions): Promise<Run> {
  const cell = cellNamed(given.cell);
  if (cell === undefined) throw new Error(`there is no cell ${given.cell}`);
  const random = new mosaik.SeededRandom(given.seed, given.cell);
  const seed = random.fork(`run/${given.variant}/${repeat}`).uint32();
  const simulation = new mosaik.Simulation({ seed, tracesEvents: false, virtualMsMax: RUN_MS_MAX });
  const sim = new mosaik.Director(simulation);
  const probe = new Probe(() => simulation.world.nowUs / 1_000);
  const deployment: Deployment = { mosaik, layout: cell.layout, probe, onThrow: () => {} };
  const draws = new Draws(random, given.variant);
  const problems: ReportedProblem[] = [];
  const outcome = { drawn: draws.values, failing: probe.failing, problems };
  try {
    await simulation.world.run(async () => {
      const members = await startMembers(sim, deployment, onLog);
      void watchProblems(sim, deployment, problems).catch((error: unknown) => simulation.world.fail(error));
      await play(sim, deployment, members, cell, draws);
    });
    return { ...outcome, lanes: probe.finish() };
  } catch (error) {
    return { ...outcome, lanes: {}, error: String(error).slice(0, 400) };
  }
}

async function startMembers(sim: Director, deployment: Deployment, onLog: RunOptions["onLog"]): Promise<Member[]> {
  const { world, random } = sim.simulation;
  const names = Object.keys(deployment.layout);
  for (const name of names) await sim.node(name, { logger: loggerOf(name, deployment.probe, onLog) });
  const members = await sim.app(names, async (network, name) => {
    const app = await startApp(deployment, name, network, world.env(name));
    return new Lanes(app, deployment, random.fork(`lanes/${name}`), (error) => world.fail(error));
  });
  await members["a"]?.run(({ app: { work, data, db, network } }) =>
    Promise.all([work, data, db.group].map((group) => group.transferLeadership(network.peerId))),
  );
  await sim.sleep(SETTLE_MS);
  return Object.values(members);
}

/** The simulator's own logger would end the run at the first error, but troubles cause errors. */
function loggerOf(name: string, probe: Probe, onLog: RunOptions["onLog"]): Logger {
  const log = (_fields: object, message: string): void => {
    if (probe.phase !== "starting") onLog?.(`${probe.sinceTroubleMs} ms, ${name}: ${message}`);
  };
  return { debug: () => {}, info: log, warn: log, error: log };
}

async function play(sim: Director, deployment: Deployment, all: Member[], cell: Cell, draws: Draws): Promise<void> {
  const { probe } = deployment;
  const [leader, follower] = all as [Member, Member];
  const places = { leader, follower, last: all.at(-1) as Member };
  for (const { at, hit } of cell.troubles) if (hit !== undefined) probe.hits.set(places[at].name, hit);

  probe.startRecording(BEFORE_MS);
  // Its timers come due early in the trouble.
  await follower.run((lanes) => lanes.sample("command"));
  const load = draws.oneOf("load", "backToBackOnLeader", "backToBackOnLast", "busy");
  if (load === "busy") {
    const perSecond = draws.number("commandsPerSecond", [200, 600]) / all.length;
    for (const member of all) await member.run((lanes) => lanes.beBusy(perSecond, BEFORE_MS + HEAVY_MS));
  } else {
    const caller = load === "backToBackOnLeader" ? leader : places.last;
    await caller.run((lanes) => lanes.writeBackToBack(BEFORE_MS + HEAVY_MS));
  }
  await sim.sleep(BEFORE_MS);

  probe.phase = "trouble";
  for (const member of all) await member.run((lanes) => lanes.sample());
  const lengthMs = draws.number("lengthMs", ...cell.troubles[0].lengthsMs);
  const end = sim.sleep(lengthMs).then(() => probe.startRecovery());
  const stage = { sim, deployment, draws, all, lengthMs, end, isOver: () => probe.phase !== "trouble" };
  const acts = cell.troubles.map(({ at, act }) =>
    act({ ...stage, member: places[at], others: all.filter((member) => member !== places[at]) }),
  );
  await Promise.all([end, ...acts]);

  for (const member of all) await member.run((lanes) => lanes.sample());
  await sim.sleep(AFTER_MS);
  probe.phase = "draining";
  for (let waitedMs = 0; !probe.isDrained && waitedMs < DRAIN_MS; waitedMs += 100) await sim.sleep(100);
  // For the last messages of the topic.
  await sim.sleep(100);
}

/** Reads the status of every node that could answer, as a monitor would. */
async function watchProblems(sim: Director, { mosaik, probe }: Deployment, problems: ReportedProblem[]): Promise<void> {
  for (;;) {
    await sim.sleep(POLL_MS);
    const atMs = probe.sinceTroubleMs;
    for (const node of sim.simulation.nodes.filter(({ isUp, isPaused }) => isUp && !isPaused)) {
      for (const { code } of node.network.status().problems) {
        let open = problems.find((problem) => problem.code === code && atMs - problem.toMs <= POLL_MS);
        if (open === undefined) {
          open = { code, severity: mosaik.PROBLEM_KINDS[code].severity, nodes: [], fromMs: atMs, toMs: atMs };
          problems.push(open);
        }
        open.toMs = atMs;
        if (!open.nodes.includes(node.name)) open.nodes.push(node.name);
      }
    }
  }
}
