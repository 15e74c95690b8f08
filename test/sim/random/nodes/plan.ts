import { LIMITS, type SeededRandom } from "../../../../src/env/index.ts";
import type { GroupTuning, LeadershipPreference } from "../../../../src/groups/index.ts";
import { type FaultKind, MEMBERSHIP_FAULTS, WORLD_FAULTS } from "../../../../src/sim/fault-counter.ts";
import { drawZoneCount } from "../zones.ts";
import { type BuildPlan, drawBuilds } from "./builds.ts";
import { drawNat, type NatPlan, NO_NAT } from "./nat.ts";
import { behindNat, drawReach, type ReachPlan } from "./reach.ts";

/** Faults that only a node with a disk can have. `disk-full` counts members that reported a write without room, and occurs only in runs of disks. */
export const DISK_FAULTS: readonly FaultKind[] = [
  "slow-disk",
  "stuck-disk",
  "lost-writes",
  "torn-write",
  "io-crash",
  "bit-flip",
  "disk-error",
  "disk-full",
];

/**
 * The kind of a node run.
 *
 * - `steady`: only the initial members, under all faults of networks, nodes and disks
 * - `churn`: members join, leave, close, lose their stores and are replaced
 * - `memory`: the same with stores in memory, so that each restart loses a store
 * - `rivals`: two sides that do not see each other both found the group. Then they meet, and the operator decides
 * - `disks`: three members with faults of disks and power, and no others
 * - `sessions`: three members that are cut off and die, over and over, and whose sessions end soon. Only by request: it finds nothing that `steady`
 *   cannot find, but finds it sooner
 * - `nat`: `steady`, `churn` or `memory` with NAT, which one in five of them has anyway. Only by request
 */
export type RunStyle = "steady" | "churn" | "memory" | "rivals" | "disks" | "sessions" | "nat";
export const RUN_STYLES: readonly RunStyle[] = ["steady", "churn", "memory", "rivals", "disks", "sessions", "nat"];

/** The conditions of one node run, drawn from its seed. Different conditions find different faults ("swarm testing"). */
export interface NodePlan {
  readonly style: RunStyle;
  readonly expect: number;
  /** The initial member that expects one member too many, if any. */
  readonly wrongExpectOf: string | undefined;
  readonly founders: readonly string[];
  /** The number of initial members on the first side. The others do not see them until both sides serve. 0: all are on one side. */
  readonly firstSide: number;
  /** Nodes that join later. */
  readonly joiners: readonly string[];
  readonly isDurable: boolean;
  /** Faults start before the group has formed. */
  readonly isStormyStart: boolean;
  readonly tuning: GroupTuning;
  readonly leadershipOf: ReadonlyMap<string, Exclude<LeadershipPreference, "observer">>;
  readonly observers: ReadonlySet<string>;
  readonly builds: BuildPlan;
  readonly reach: ReachPlan;
  readonly nat: NatPlan;
  /** Each node is in one of so many zones. */
  readonly zoneCount: number;
  /** Each clock runs at its own speed. */
  readonly hasSkew: boolean;
  /** Links of the group go over carriers, as they do in a node with many groups. */
  readonly areLinksCarried: boolean;
  /** How often all clients pause, so that a fault hits a hibernating group. */
  readonly quietPhases: number;
  /** Each of these faults must have an effect in this run. */
  readonly faults: readonly FaultKind[];
}

const NAMES = ["ada", "bob", "cyd", "dan", "eve", "fay", "gus"];

/** In half of the runs a member that is away for a moment loses its session. */
const SHORT_TTL_MS = 1_000;

/** @param wanted - the style. Default: any */
export function drawNodePlan(random: SeededRandom, wanted?: RunStyle): NodePlan {
  const drawn = random.pick(STYLES);
  const plan = ofStyle(wanted ?? drawn, random);
  // Logs are compacted often, so that a member that was away needs a snapshot.
  const tuning = { ...plan.tuning, snapshotEveryEntries: random.pick([8, 20, 60, 200]) };
  const isShort = random.chance(1, 2) || plan.style === "sessions";
  // In memory each restart loses a store, and runs of rivals have no time for a deploy.
  const isUpdated = plan.isDurable && plan.style !== "rivals" && plan.style !== "sessions";
  const builds = drawBuilds(random.fork("builds"), plan.founders, plan.expect, isUpdated);
  const natRandom = random.fork("firewalls");
  const hasNat = wanted === "nat" || (NAT_STYLES.includes(plan.style) && natRandom.chance(1, 5));
  const nat = hasNat ? drawNat(natRandom.fork("plan"), plan.founders) : NO_NAT;
  const direct = drawReach(random.fork("reach"), [...plan.founders, ...plan.joiners], plan.firstSide === 0);
  const reach = hasNat ? behindNat(direct, nat) : direct;
  const deploys: readonly FaultKind[] = builds.releases.length > 1 ? ["deploy"] : [];
  return {
    ...plan,
    builds,
    reach,
    nat,
    zoneCount: drawZoneCount(random.fork("zones")),
    hasSkew: random.fork("skew").chance(1, 2),
    areLinksCarried: random.fork("carriers").chance(1, 4),
    quietPhases: random.fork("quiet").pick([0, 1, 3]),
    wrongExpectOf: canExpectMore(plan) && random.fork("expect").chance(1, 6) ? plan.founders[0] : undefined,
    faults: [
      ...plan.faults,
      ...deploys,
      ...reach.faults,
      ...nat.faults,
      ...drawOperator(random.fork("operator"), plan),
    ],
    tuning: isShort ? { ...tuning, sessionTtlMs: SHORT_TTL_MS } : tuning,
  };
}

/** The part of a plan that its style decides. The machine and the addresses do not depend on the style. */
type StylePlan = Omit<
  NodePlan,
  "builds" | "reach" | "nat" | "zoneCount" | "hasSkew" | "areLinksCarried" | "quietPhases" | "wrongExpectOf"
>;

function ofStyle(style: RunStyle, random: SeededRandom): StylePlan {
  switch (style) {
    case "steady":
      return steady(random);
    case "churn":
      return churn(random);
    case "memory":
      return { ...churn(random), ...inMemory(random) };
    case "rivals":
      return rivals(random);
    case "disks":
      return disks(random);
    case "nat":
      return ofStyle(random.fork("style").pick(NAT_STYLES), random);
    case "sessions":
      return {
        ...disks(random),
        style: "sessions",
        faults: ["cut", "cut-one-way", "half-open", "crash", "restart", "pause"],
      };
  }
}

const STYLES: readonly RunStyle[] = [
  ...(["steady", "steady", "steady"] as const),
  ...(["churn", "churn", "churn", "churn", "memory", "rivals", "disks"] as const),
];

const NAT_STYLES: readonly RunStyle[] = ["steady", "churn", "memory"];

function steady(random: SeededRandom): StylePlan {
  const size = random.pick([3, 3, 4, 5]);
  return {
    style: "steady",
    // Of four members, the fourth has no vote.
    expect: size === 4 ? 3 : size,
    founders: NAMES.slice(0, size),
    firstSide: 0,
    joiners: [],
    isDurable: true,
    isStormyStart: random.chance(1, 3),
    tuning: {},
    leadershipOf: voterPreferences(random, NAMES.slice(0, size)),
    observers: new Set(),
    faults: [...WORLD_FAULTS, "transfer"],
  };
}

function churn(random: SeededRandom): StylePlan {
  const initialMembers = NAMES.slice(0, 3);
  const joiners = NAMES.slice(3, 3 + random.pick([1, 2, 2]));
  const observers = random.chance(1, 4) && joiners.length > 1 ? joiners.slice(-1) : [];
  return {
    style: "churn",
    expect: 3,
    founders: initialMembers,
    firstSide: 0,
    joiners,
    isDurable: true,
    isStormyStart: random.chance(1, 4),
    tuning: drawTuning(random),
    leadershipOf: preferences(random, initialMembers),
    observers: new Set(observers),
    faults: [...some(random, WORLD_FAULTS), ...MEMBERSHIP_FAULTS],
  };
}

function inMemory(random: SeededRandom): Partial<StylePlan> {
  const world = some(random, WORLD_FAULTS).filter((kind) => !DISK_FAULTS.includes(kind));
  const membership = MEMBERSHIP_FAULTS.filter((kind) => kind !== "lost-disk");
  return { style: "memory", isDurable: false, isStormyStart: false, faults: [...new Set([...world, ...membership])] };
}

function rivals(random: SeededRandom): StylePlan {
  const [expect, one, two] = random.pick([
    [2, 2, 2],
    [2, 2, 3],
    [3, 3, 3],
  ]) as [number, number, number];
  return {
    style: "rivals",
    expect,
    founders: NAMES.slice(0, one + two),
    firstSide: one,
    joiners: [],
    isDurable: true,
    isStormyStart: false,
    tuning: {},
    leadershipOf: new Map(),
    observers: new Set(),
    // A group of two voters can spare no store.
    faults: [...some(random, WORLD_FAULTS).filter((kind) => kind !== "bit-flip"), "rival", "discard"],
  };
}

function disks(random: SeededRandom): StylePlan {
  const faults: readonly FaultKind[] = [...DISK_FAULTS, "crash", "power-loss", "restart"];
  const initialMembers = NAMES.slice(0, 3);
  return {
    ...steady(random),
    style: "disks",
    expect: 3,
    founders: initialMembers,
    isStormyStart: false,
    leadershipOf: new Map(),
    faults,
  };
}

function canExpectMore({ style, expect }: StylePlan): boolean {
  return style !== "rivals" && expect < LIMITS.expectMax;
}

/**
 * Draws one action of an operator for most runs. Members are replaced only in runs that replace dead voters soon. Runs of rivals test other things.
 */
function drawOperator(random: SeededRandom, { style }: StylePlan): readonly FaultKind[] {
  if (style === "rivals" || style === "sessions") return [];
  if (random.fork("write-off").chance(1, 6)) return ["write-off"];
  const acts: FaultKind[] = ["crash-loop", "restart-all"];
  const isVolatile = style === "churn" || style === "memory";
  if (isVolatile) acts.push("replacement");
  if (random.chance(2, 3)) return [random.pick(acts)];
  return isVolatile ? ["surge"] : [];
}

/** By default a dead voter is replaced after half a minute. That is too long for a run. */
function drawTuning(random: SeededRandom): GroupTuning {
  return { promoteAfterMs: random.pick([50, 300, 800]), removeDeadAfterMs: random.pick([3_000, 3_000, 5_000]) };
}

/**
 * Draws `preferences` for a run in which no member leaves. Only there some members may never lead: otherwise all that remain could be such members.
 */
function voterPreferences(random: SeededRandom, names: readonly string[]): NodePlan["leadershipOf"] {
  const drawn = preferences(random, names);
  return random.fork("never leads").chance(1, 2) ? new Map([...drawn].map(([name]) => [name, "never"])) : drawn;
}

function preferences(random: SeededRandom, names: readonly string[]): NodePlan["leadershipOf"] {
  return random.chance(1, 4) ? new Map([[random.pick(names), "reluctant"]]) : new Map();
}

/**
 * Draws about half of the kinds, so that a run with other things to do does not take much longer. `restart` is always among them, since it ends each
 * crash.
 */
function some(random: SeededRandom, kinds: readonly FaultKind[]): readonly FaultKind[] {
  const drawn = kinds.filter(() => random.chance(1, 2));
  return [...new Set<FaultKind>([...drawn, "cut", "crash", "restart"])];
}
