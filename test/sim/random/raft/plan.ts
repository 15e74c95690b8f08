import type { SeededRandom } from "../../../../src/env/index.ts";

const MS = 1_000;

/** The conditions of one run, drawn from its seed. Different conditions find different faults ("swarm testing"). Rates are per thousand. */
export interface CorePlan {
  readonly members: readonly string[];
  /** The number of members that vote from the beginning. */
  readonly voters: number;
  /** The mean time between two compactions of one member. 0: never. */
  readonly compactIntervalUs: number;
  /** The mean time between two changes of the voters. 0: never. */
  readonly changeIntervalUs: number;
  readonly tickUs: number;
  readonly electionTicksMin: number;
  readonly heartbeatTicks: number;
  /** The largest number of ticks that pass at once. */
  readonly ticksMax: number;
  /** The length of each member's lease while it leads, and the drift of its clock in parts per million. In the order of `members`. */
  readonly leases: readonly { readonly leaseMs: number; readonly driftPpm: number }[];
  /** This member votes, and is elected only to hand over. */
  readonly neverLeads: string | undefined;
  readonly appendEntriesMax: number;
  readonly inflightBytesMax: number;
  readonly lossRate: number;
  readonly duplicationRate: number;
  readonly delayUsMax: number;
  readonly diskUsMax: number;
  /** The mean time between two faults. */
  readonly faultIntervalUs: number;
  /** The mean time between two client operations. */
  readonly operationIntervalUs: number;
  /** The chance of a fault just after a member became leader. */
  readonly newLeaderFaultRate: number;
  readonly newLeaderFaultUsMax: number;
  /** If true, the periodic faults hit the leader while it holds its lease, instead of a random member. */
  readonly targetsLeases: boolean;
  /** The longest duration of a fault. */
  readonly repairUsMax: number;
  readonly faultsUntilUs: number;
  /** By then all voters must have applied a command that was proposed after the faults. */
  readonly endUs: number;
}

export function drawPlan(random: SeededRandom): CorePlan {
  const plan = drawMixedPlan(random);
  const style = random.fork("lease faults");
  if (style.chance(1, 6)) return { ...plan, ...LEASE_FAULTS, leases: drawLeases(style, style.chance(1, 4)) };
  return random.chance(1, 2) ? { ...plan, ...SHORT_REIGNS } : plan;
}

/** One leader after the other is cut off with its work half done. These are the conditions of figure 8 of the Raft paper. */
const SHORT_REIGNS: Partial<CorePlan> = {
  appendEntriesMax: 1,
  lossRate: 0,
  delayUsMax: 40 * MS,
  diskUsMax: 2 * MS,
  faultIntervalUs: 800 * MS,
  newLeaderFaultRate: 900,
  newLeaderFaultUsMax: 20 * MS,
  repairUsMax: 600 * MS,
};

/**
 * Two leases can overlap only if a successor is elected and commits while the old leader still considers itself the leader. That needs a fast failover, so
 * the network and the disks are healthy, and the faults hit only the lease holder.
 */
const LEASE_FAULTS: Partial<CorePlan> = {
  targetsLeases: true,
  compactIntervalUs: 0,
  changeIntervalUs: 0,
  lossRate: 0,
  delayUsMax: 20 * MS,
  diskUsMax: 2 * MS,
  faultIntervalUs: 300 * MS,
  newLeaderFaultRate: 0,
  repairUsMax: 1_000 * MS,
};

function drawMembers(random: SeededRandom): Pick<CorePlan, "members" | "voters" | "changeIntervalUs"> {
  const names = ["ada", "bob", "cyd", "dan", "eve"];
  const voters = random.pick([3, 3, 3, 4, 5]);
  const changes = random.chance(1, 2);
  return {
    members: changes ? names : names.slice(0, voters),
    voters,
    changeIntervalUs: changes ? random.pick([200, 600, 2_000]) * MS : 0,
  };
}

function drawNeverLeads(random: SeededRandom): string | undefined {
  return random.chance(1, 3) ? random.pick(["ada", "bob", "cyd"]) : undefined;
}

/** Clocks differ by almost a tenth. `areEqual` must be true in runs with compaction, because the length of a lease is stored in a log entry. */
function drawLeases(random: SeededRandom, areEqual: boolean): CorePlan["leases"] {
  return Array.from({ length: 5 }, () => ({
    leaseMs: areEqual ? 150 : random.pick([80, 150, 600]),
    driftPpm: random.between(-45_000, 45_000),
  }));
}

function drawMixedPlan(random: SeededRandom): CorePlan {
  const compactIntervalUs = random.pick([0, 100, 400, 1_500]) * MS;
  const leaseRandom = random.fork("leases");
  return {
    ...drawMembers(random),
    compactIntervalUs,
    neverLeads: drawNeverLeads(random.fork("never leads")),
    leases: drawLeases(leaseRandom, compactIntervalUs > 0 || leaseRandom.chance(1, 2)),
    tickUs: 10 * MS,
    electionTicksMin: 15,
    heartbeatTicks: 3,
    ticksMax: random.fork("ticks").pick([1, 3]),
    appendEntriesMax: random.pick([1, 1, 1, 64]),
    inflightBytesMax: random.pick([100, 400, 1_000]),
    lossRate: random.pick([0, 20, 100, 250]),
    duplicationRate: random.pick([0, 50, 200]),
    delayUsMax: random.pick([2, 10, 40, 120]) * MS,
    diskUsMax: random.pick([0, 2, 20, 80]) * MS,
    faultIntervalUs: random.pick([100, 300, 800]) * MS,
    operationIntervalUs: random.pick([10, 30, 90]) * MS,
    newLeaderFaultRate: random.pick([0, 600, 900]),
    newLeaderFaultUsMax: random.pick([10, 40, 150]) * MS,
    targetsLeases: false,
    repairUsMax: random.pick([300, 600, 1_500]) * MS,
    faultsUntilUs: 12_000 * MS,
    endUs: 30_000 * MS,
  };
}
