// The rows of the table. A cell is a layout with a trouble, such as `five/leader.crash`.
import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Layout } from "./application.ts";
import * as bugs from "./bugs.ts";
import type { Range } from "./draws.ts";
import * as faults from "./faults.ts";
import * as floods from "./floods.ts";
import type { Hit } from "./probe.ts";
import { type Act, type Trouble, together } from "./scene.ts";

export interface Cell {
  readonly layout: Layout;
  /** They start together, and last as long as the first one. */
  readonly troubles: readonly [Trouble, ...Trouble[]];
}

const LAYOUTS: Readonly<Record<string, Layout>> = {
  three: { a: "normal", b: "normal", c: "normal" },
  reluctant: { a: "normal", b: "normal", c: "reluctant" },
  never: { a: "normal", b: "normal", c: "never" },
  five: { a: "normal", b: "normal", c: "normal", d: "normal", e: "normal" },
  observer: { a: "normal", b: "normal", c: "normal", d: "observer" },
};

/** Around an election, below the keep-alive's 8 s, and above a call's timeout of 10 s. */
const OUTAGE: readonly Range[] = [
  [500, 3_000],
  [5_000, 7_500],
  [10_500, 13_000],
];
const BRIEF: readonly Range[] = [[1_500, 2_500]];
const SECONDS: readonly Range[] = [[4_000, 7_000]];
/** Long enough for a call to time out, and a lock to expire. */
const BEYOND_TIMEOUTS: readonly Range[] = [[12_000, 16_000]];
const MINUTES: readonly Range[] = [[90_000, 150_000]];

/** Faults of one member, each of which becomes a trouble of the leader, a follower and the last member. */
const MEMBER_FAULTS: Readonly<Record<string, readonly [Act, Hit, readonly Range[]]>> = {
  crash: [faults.crash, "down", OUTAGE],
  // `busyLoop` has the shorter freezes.
  freeze: [faults.freeze, "down", OUTAGE.slice(1)],
  restart: [faults.restart, "down", BRIEF],
  partition: [faults.partition, "down", OUTAGE],
  sendsNothing: [faults.sendsNothing, "down", OUTAGE],
  receivesNothing: [faults.receivesNothing, "down", OUTAGE],
  forgottenConnections: [faults.forgottenConnections, "slowed", BEYOND_TIMEOUTS],
  distant: [faults.distant("member"), "slowed", SECONDS],
  narrow: [faults.narrow, "slowed", SECONDS],
  busyLoop: [faults.busyLoop, "slowed", SECONDS],
  slowDisk: [faults.slowDisk, "slowed", SECONDS],
  fullDisk: [faults.fullDisk, "slowed", OUTAGE],
};

function onFollower(act: Act, lengthsMs: readonly Range[]): Trouble {
  return { at: "follower", act, lengthsMs };
}

function hitting(at: Trouble["at"], act: Act, lengthsMs: readonly Range[]): Trouble {
  return { at, act, lengthsMs, hit: "slowed" };
}

const { importOnFastLinks, importOnSlowLinks, IMPORTERS } = floods;

const TROUBLES: Readonly<Record<string, Trouble>> = {
  none: onFollower(async () => {}, SECONDS),
  ...Object.fromEntries(
    Object.entries(MEMBER_FAULTS).flatMap(([name, [act, hit, lengthsMs]]) =>
      (["leader", "follower", "last"] as const).map((at) => [`${at}.${name}`, { at, act, hit, lengthsMs }]),
    ),
  ),
  "follower.crashWithLock": { at: "follower", act: faults.crashWithLock, hit: "down", lengthsMs: OUTAGE },
  "follower.cutFromLeader": hitting("follower", faults.cutFromLeader, OUTAGE),
  "all.rollingRestart": onFollower(faults.rollingRestart, BRIEF),
  "all.forgottenConnections": onFollower(faults.allConnectionsForgotten, BEYOND_TIMEOUTS),
  "all.distant": onFollower(faults.distant("all"), SECONDS),
  "all.fullDisk": onFollower(faults.allDisksFull, OUTAGE),
  "majority.crash": onFollower(faults.majorityCrashes, OUTAGE),

  "import.map": hitting("follower", importOnFastLinks(IMPORTERS.map), BRIEF),
  "import.command": hitting("follower", importOnFastLinks(IMPORTERS.command), BRIEF),
  "import.sql": hitting("follower", importOnFastLinks(IMPORTERS.sql), BRIEF),
  ...Object.fromEntries(
    Object.entries(IMPORTERS).map(([name, importer]) => [
      `slowImport.${name}`,
      hitting("follower", importOnSlowLinks(importer, "all"), BEYOND_TIMEOUTS),
    ]),
  ),
  "last.slowImport": hitting("last", importOnSlowLinks(IMPORTERS.map, "member"), BEYOND_TIMEOUTS),
  "last.fallsBehind": hitting("last", importOnSlowLinks(IMPORTERS.map, "member", "leader"), BEYOND_TIMEOUTS),
  "links.saturated": onFollower(floods.saturatedLinks, BEYOND_TIMEOUTS),
  "links.slowDown": hitting("leader", floods.linksSlowDown, BEYOND_TIMEOUTS),
  "burst.timers": onFollower(floods.timerBurst, BRIEF),
  "burst.timerJobs": onFollower(floods.timerJobBurst, BRIEF),
  "burst.jobs": onFollower(floods.jobBacklog, BRIEF),

  "throws.command": onFollower(bugs.commandThrows, SECONDS),
  "throws.timers": onFollower(bugs.timersThrow, SECONDS),
  "throws.outcomes": onFollower(bugs.outcomesThrow, SECONDS),
  "throws.handler": onFollower(bugs.handlerThrows, SECONDS),
  "throws.timers.slowRebuild": onFollower(together(bugs.slowRebuild, bugs.timersThrow), SECONDS),
  "throws.outcomes.slowRebuild": onFollower(together(bugs.slowRebuild, bugs.outcomesThrow), SECONDS),
  "fullQueue.commands": onFollower(bugs.fullQueue("commands"), BEYOND_TIMEOUTS),
  "fullQueue.timers": onFollower(bugs.fullQueue("timers"), BEYOND_TIMEOUTS),
  "fullQueue.workerRestarts": onFollower(bugs.workerRestarts, BEYOND_TIMEOUTS),
  "fullQueue.slowWorker": onFollower(bugs.slowQueue, BEYOND_TIMEOUTS),
  stuckTransaction: onFollower(bugs.stuckTransaction, OUTAGE),
};

/** The other layouts get only the troubles whose effect depends on the layout. */
const TROUBLES_OF_LAYOUT: Readonly<Record<string, RegExp>> = {
  three: /^(?!last\.(?!fallsBehind))/,
  reluctant: /^leader\.(crash|freeze|partition)$/,
  never: /^leader\.(crash|freeze|restart|partition|fullDisk)$|^follower\.crash$/,
  five: /^leader\.freeze$|^follower\.forgottenConnections$/,
  observer: /^leader\.crash$|^last\.(forgottenConnections|slowImport)$/,
};

/** The troubles that the long tier also runs for minutes. */
const LASTING = [
  ...["none", "all.rollingRestart", "leader.crash", "leader.freeze", "leader.busyLoop", "follower.cutFromLeader"],
  ...["majority.crash", "all.fullDisk", "links.saturated", "throws.command", "fullQueue.timers", "stuckTransaction"],
];
const PAIRS = 12;
/** These act on other members too, which the first trouble of a pair may have stopped. */
const NEVER_SECOND = /^(none$|all\.|majority\.)|slowRebuild$/;

export function tableCells(): string[] {
  return Object.entries(TROUBLES_OF_LAYOUT).flatMap(([layout, pattern]) =>
    Object.keys(TROUBLES).flatMap((trouble) => (pattern.test(trouble) ? `${layout}/${trouble}` : [])),
  );
}

/** Troubles that last for minutes, and random pairs: a fault of the leader or the last member, with a trouble of a different member. */
export function longCells(random: SeededRandom): string[] {
  const names = Object.keys(TROUBLES);
  const firsts = Object.keys(MEMBER_FAULTS).flatMap((fault) => [`leader.${fault}`, `last.${fault}`]);
  const seconds = names.filter((name) => TROUBLES[name]?.at === "follower" && !NEVER_SECOND.test(name));
  const pairs = Array.from(
    { length: PAIRS },
    () => `${random.pick(Object.keys(LAYOUTS))}/${random.pick(firsts)}+${random.pick(seconds)}`,
  );
  return [...LASTING.map((name) => `three/${name}/minutes`), ...new Set(pairs)];
}

/** Returns the cell of any name of the form `LAYOUT/TROUBLE[+TROUBLE][/minutes]`, whether or not a tier lists it. */
export function cellNamed(name: string): Cell | undefined {
  const [, layoutName = "", troubleNames = "", minutes] = /^(\w+)\/([\w.+]+)(\/minutes)?$/.exec(name) ?? [];
  const layout = LAYOUTS[layoutName];
  const [first, ...rest] = troubleNames.split("+").map((trouble) => TROUBLES[trouble]);
  if (layout === undefined || first === undefined || !rest.every((trouble) => trouble !== undefined)) return undefined;
  return { layout, troubles: [minutes === undefined ? first : { ...first, lengthsMs: MINUTES }, ...rest] };
}
