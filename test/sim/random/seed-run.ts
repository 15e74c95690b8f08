import { createHash } from "node:crypto";
import type { RunReport } from "../../../src/sim/report.ts";
import { runScenario } from "../../../src/sim/simulate.ts";
import { latestRelease } from "../../compat/builds/builds.ts";
import type { Story } from "../stories/story.ts";
import { runAccess } from "./access/index.ts";
import { runBursts } from "./bursts/run.ts";
import { runCollections } from "./collections/index.ts";
import { coreTimelineOf } from "./core-timeline.ts";
import { runErasure } from "./erasure/index.ts";
import { releasedImage, runFleet } from "./fleet/index.ts";
import { runGateway } from "./gateway/index.ts";
import { runGossip } from "./gossip/index.ts";
import { runHistories } from "./histories/index.ts";
import { runJobs, runOutage } from "./jobs/index.ts";
import type { RunStyle } from "./nodes/plan.ts";
import { runNodes } from "./nodes/run.ts";
import { runCore } from "./raft/index.ts";
import { runScaling } from "./scaling/index.ts";
import { runServices } from "./services/index.ts";
import { runSqlite } from "./sqlite/index.ts";
import { runStreams } from "./streams/index.ts";
import { runTimers } from "./timers/run.ts";

const SEEDS_PER_JOB_RUN = 5;
const SEEDS_PER_OUTAGE_RUN = 20;
const SEEDS_PER_SCALING_RUN = 3;
const isSqliteSeed = (seed: number): boolean => seed % 2 === 1;

/** The report of one seed. */
export interface SeedReport extends RunReport {
  /** Figures of the core runs. Undefined for a story. */
  readonly core: object | undefined;
  /** How many values were sent, received and missed. Only for a run of streams. */
  readonly values?: object | undefined;
  /** Figures of the hostile peers. Only for a run of streams. */
  readonly hostile?: object | undefined;
  /** How often calls ended in each way, were repeated, and so on. Only for a run of services or gateways. */
  readonly calls?: object | undefined;
}

/** A way to run one seed. */
export type SeedRunner = (seed: number, keepTrace: boolean) => Promise<SeedReport>;

/**
 * Runs one seed in five parts. The first two are core runs, of Raft and of gossip, where messages are lost, doubled and reordered. The third is a
 * node run, where whole nodes talk over byte streams. The last two are a collections run and a history run, on whole nodes as well. Every
 * fifth seed also has a job run, every twentieth an outage of jobs, every third a scaling run, and every odd one a database run.
 *
 * The faults and operations of the report are those of the node run. The trace is that of all parts, one after the other. The timeline is that of
 * the part that failed, or else of the node run.
 */
export const runSeed: SeedRunner = async (seed, keepTrace) => {
  const hash = createHash("sha256");
  const raft = runRaftAlone(seed, keepTrace, hash);
  if (raft.verdict !== "ok") return raft;
  const gossip = runGossipAlone(seed, keepTrace, hash);
  if (gossip.verdict !== "ok") return gossip;
  const onTrace = (text: string): void => void hash.update(text);
  const nodes = await runNodes(seed, { keepTrace, onTrace });
  const collections = nodes.verdict === "ok" ? await runCollections(seed, { keepTrace, onTrace }) : undefined;
  const histories = collections?.verdict === "ok" ? await runHistories(seed, { keepTrace, onTrace }) : undefined;
  const hasJobs = histories?.verdict === "ok" && seed % SEEDS_PER_JOB_RUN === 0;
  const jobs = hasJobs ? await runJobs(seed, { keepTrace, onTrace }) : undefined;
  const hasOutage = jobs?.verdict === "ok" && seed % SEEDS_PER_OUTAGE_RUN === 0;
  const outage = hasOutage ? await runOutage(seed, { keepTrace, onTrace }) : undefined;
  const hasScaling = (outage ?? jobs ?? histories)?.verdict === "ok" && seed % SEEDS_PER_SCALING_RUN === 0;
  const scaling = hasScaling ? await runScaling(seed, { keepTrace, onTrace }) : undefined;
  const last = scaling ?? outage ?? jobs ?? histories ?? collections ?? nodes;
  const sqlite =
    last.verdict === "ok" && isSqliteSeed(seed) ? await runSqlite(seed, { keepTrace, onTrace }) : undefined;
  const { verdict, invariant, reason } = sqlite ?? last;
  const parts = [raft, gossip, nodes, collections, histories, jobs, outage, scaling, sqlite].filter(
    (part) => part !== undefined,
  );
  return {
    ...nodes,
    verdict,
    invariant,
    reason,
    events: parts.reduce((sum, { events }) => sum + events, 0),
    traceHash: hash.digest("hex"),
    trace: parts.flatMap(({ trace }) => trace),
    timeline: verdict === "ok" ? nodes.timeline : parts.at(-1)?.timeline,
    core: { ...raft.core, gossip: gossip.core },
  };
};

/** A part of `runSeed`. */
export const runSeedCore: SeedRunner = async (seed, keepTrace) => runRaftAlone(seed, keepTrace, createHash("sha256"));

export const runSeedGossip: SeedRunner = async (seed, keepTrace) => {
  return runGossipAlone(seed, keepTrace, createHash("sha256"));
};

export const runSeedCollections: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runCollections(seed, { keepTrace })), core: undefined };
};

export const runSeedHistories: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runHistories(seed, { keepTrace })), core: undefined };
};

export const runSeedSqlite: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runSqlite(seed, { keepTrace })), core: undefined };
};

/** A database run in which members switch between today's code and the latest release. It needs the git history. */
export const runSeedSqliteMixed: SeedRunner = async (seed, keepTrace) => {
  const release = await latestRelease();
  return { ...(await runSqlite(seed, { keepTrace, release })), core: undefined };
};

export const runSeedJobs: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runJobs(seed, { keepTrace })), core: undefined };
};

export const runSeedOutage: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runOutage(seed, { keepTrace })), core: undefined };
};

export const runSeedScaling: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runScaling(seed, { keepTrace })), core: undefined };
};

/** A collections run in which some members run the latest release. Every fifth seed is a job run instead. It needs the git history. */
export const runSeedMixed: SeedRunner = async (seed, keepTrace) => {
  const run = seed % SEEDS_PER_JOB_RUN === 0 ? runJobs : runCollections;
  const release = await latestRelease();
  return { ...(await run(seed, { keepTrace, release })), core: undefined };
};

/** Runs a fleet that is tempted to form a second group. It is not a part of `runSeed`. */
export const runSeedFleet: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runFleet(seed, { keepTrace })), core: undefined };
};

/** A fleet run in which pods switch between today's code and the latest release. It needs the git history. */
export const runSeedFleetMixed: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runFleet(seed, { keepTrace, release: await releasedImage() })), core: undefined };
};

/** Searches the disks for removed values after `compact()`. It is not a part of `runSeed`. */
export const runSeedErasure: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runErasure(seed, { keepTrace })), core: undefined };
};

/** Runs timers through crashes and pauses. It is not a part of `runSeed`. */
export const runSeedTimers: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runTimers(seed, keepTrace)), core: undefined };
};

/** Runs bursts of writes next to long tasks. It is not a part of `runSeed`. */
export const runSeedBursts: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runBursts(seed, keepTrace)), core: undefined };
};

/** Runs streams alone. They are not a part of `runSeed`. */
export const runSeedStreams: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runStreams(seed, { keepTrace })), core: undefined };
};

/** Runs streams alone, with hostile peers in all seeds. */
export const runSeedHostile: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runStreams(seed, { keepTrace, isHostile: true })), core: undefined };
};

/** Runs services. They are not a part of `runSeed`. */
export const runSeedServices: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runServices(seed, { keepTrace })), core: undefined };
};

/** Runs tickets, rules and secrets. They are not a part of `runSeed`. */
export const runSeedAccess: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runAccess(seed, { keepTrace })), core: undefined };
};

/** Runs remote clients. They are not a part of `runSeed`. */
export const runSeedGateway: SeedRunner = async (seed, keepTrace) => {
  return { ...(await runGateway(seed, { keepTrace })), core: undefined };
};

/** @param style - default: drawn from the seed */
export function runSeedNodes(style?: RunStyle): SeedRunner {
  return async (seed, keepTrace) => ({ ...(await runNodes(seed, { keepTrace, style })), core: undefined });
}

type Hash = ReturnType<typeof createHash>;

function runRaftAlone(seed: number, keepTrace: boolean, hash: Hash): SeedReport {
  const { trace, onLine } = traceInto(hash, keepTrace);
  const core = runCore({ seed, trace: onLine });
  const { verdict, message: reason, faults, operations, events, virtualMs } = core;
  const stats = { verdict, events, virtualMs, faults, operations };
  const traceHash = hash.copy().digest("hex");
  return {
    ...stats,
    invariant: core.invariant,
    reason,
    traceHash,
    trace,
    timeline: coreTimelineOf(trace, reason),
    core: stats,
  };
}

function runGossipAlone(seed: number, keepTrace: boolean, hash: Hash): SeedReport {
  const { trace, onLine } = traceInto(hash, keepTrace);
  const run = runGossip({ seed, trace: onLine });
  const { verdict, invariant, message: reason, faults, events, virtualMs, changes, joined, left } = run;
  const stats = { verdict, events, virtualMs, faults };
  // Each change succeeds, since a peer changes only its own entry.
  const operations = { ok: changes, notApplied: 0, unknown: 0 };
  const traceHash = hash.copy().digest("hex");
  return {
    ...stats,
    operations,
    invariant,
    reason,
    traceHash,
    trace,
    timeline: coreTimelineOf(trace, reason),
    core: { ...stats, changes, joined, left },
  };
}

function traceInto(hash: Hash, keepTrace: boolean): { trace: string[]; onLine: (line: string) => void } {
  const trace: string[] = [];
  const onLine = (line: string): void => {
    hash.update(`${line}\n`);
    if (keepTrace) trace.push(`${line}\n`);
  };
  return { trace, onLine };
}

/** Runs a story under any seed. */
export function runStory({ scenario, faults }: Story): SeedRunner {
  return async (seed, keepTrace) => {
    const { report } = await runScenario(scenario, seed, faults, { keepTrace });
    return { ...report, core: undefined };
  };
}
