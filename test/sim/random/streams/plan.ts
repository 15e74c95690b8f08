import type { SeededRandom } from "../../../../src/env/index.ts";
import type { FaultKind } from "../../../../src/sim/fault-counter.ts";
import { defineStream, type Lagging } from "../../../../src/streams/index.ts";
import type { Schema } from "../../../../src/wire/index.ts";

/** A value of a run. `life` is the number of its producer, `place` its place there, from 1. `pad` gives it a size, `odd` an unusual form. */
export interface Parcel {
  readonly life: number;
  readonly place: number;
  readonly pad: string;
  readonly odd?: unknown;
}

/** Values that are encoded in form 2. */
const ODD: readonly unknown[] = [
  -0,
  Number.NaN,
  "half of \ud83d",
  new Set([1, "two", [3]]),
  2n ** 80n,
  Float64Array.of(1.5, -0),
  { "\ufeffkey": [Number.NaN] },
];

/** The odd part of the value at this place. Undefined for most places. */
export function oddOf(place: number): unknown {
  return place % 5 === 0 ? ODD[(place / 5) % ODD.length] : undefined;
}

/** Criteria: the place of a value, divided by two, leaves this rest. */
export interface Parity {
  readonly rest: number;
}

export const LAGGING: readonly Lagging[] = ["disconnect", "drop-oldest", "drop-newest", "wait"];

/** Checks that the numbers count from 1, and that the pad is text. */
export function isParcel(value: unknown): value is Parcel {
  if (typeof value !== "object" || value === null) return false;
  const { life, place, pad } = value as Partial<Parcel>;
  return isCount(life) && isCount(place) && typeof pad === "string";
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0;
}

const PARCELS: Schema<Parcel, Parcel> = {
  "~standard": {
    version: 1,
    vendor: "mosaik",
    validate: (value) => (isParcel(value) ? { value } : { issues: [{ message: "is no parcel" }] }),
  },
};

/** One stream for each `lagging` policy. */
export const STREAMS = LAGGING.map((lagging) => ({
  lagging,
  definition: defineStream<Parcel, Parcel, Parity>(`parcels/${lagging}`, { schema: PARCELS, matches: fits }),
}));
export type ParcelStream = (typeof STREAMS)[number];

export const FAULTS: readonly FaultKind[] = [
  "delay",
  "recut",
  "rate-limit",
  "stall",
  "cut-one-way",
  "cut",
  "reset",
  "half-open",
  "crash",
  "power-loss",
  "pause",
];

/** Characters of a pad. One pad in four is large. */
interface Sizes {
  readonly usual: number;
  readonly large: number;
}

/** All but the first fill a link, which holds 1 MiB, and then the queues. The second and the third do so with several values a turn. */
const SIZES: readonly Sizes[] = [
  { usual: 10, large: 2_000 },
  { usual: 10, large: 60_000 },
  { usual: 2_000, large: 150_000 },
  { usual: 60_000, large: 150_000 },
];

export interface StreamPlan {
  readonly nodes: readonly string[];
  readonly streams: readonly ParcelStream[];
  /** Links fail and nodes die. Otherwise programs are only slow, close and come back, and one of the streams is `wait`. */
  readonly isStormy: boolean;
  readonly maxQueued: number;
  /** Undefined: the default, which no run reaches. */
  readonly maxQueuedBytes: number | undefined;
  readonly sizes: Sizes;
  /** The most open handles of one producer. */
  readonly handlesMax: number;
  /** The number of `send` calls that a program leaves unfinished at the same time. */
  readonly sendsAtOnce: number;
  /** Undefined: no limit. */
  readonly maxConsumers: number | undefined;
  /** Consumers prefer the producers of the heaviest nodes. Undefined: no limit. */
  readonly maxProducers: number | undefined;
  readonly faultsMs: number;
  /** The number of hostile peers in the network. */
  readonly hostiles: number;
}

export function fits({ place }: Parcel, { rest }: Parity): boolean {
  return place % 2 === rest;
}

/** The weight of a node. Later nodes are clearly heavier than earlier ones. */
export function weightOf(plan: StreamPlan, name: string): number {
  return 1 + plan.nodes.indexOf(name);
}

/**
 * Draws two to four nodes, two streams of different policies, and small queues. One run in four is without faults. Half of the others limit consumers
 * or producers. One run in four has hostile peers.
 *
 * @param isHostile - the run has hostile peers in any case
 */
export function drawStreamPlan(random: SeededRandom, isHostile = false): StreamPlan {
  const isStormy = !random.chance(1, 4);
  const first = isStormy ? random.below(STREAMS.length) : LAGGING.indexOf("wait");
  const second = (first + random.between(1, STREAMS.length - 1)) % STREAMS.length;
  const scarce = isStormy && random.chance(1, 2) ? random.pick(["consumers", "producers"]) : undefined;
  return {
    nodes: ["a", "b", "c", "d"].slice(0, random.between(scarce === undefined ? 2 : 3, 4)),
    streams: STREAMS.filter((_, i) => i === first || i === second),
    isStormy,
    maxQueued: random.pick([1, 3, 8, 20]),
    maxQueuedBytes: random.chance(1, 4) ? 100_000 : undefined,
    sizes: random.pick(SIZES),
    handlesMax: random.between(1, 3),
    sendsAtOnce: random.pick([1, 5, 12]),
    maxConsumers: scarce === "consumers" ? random.between(1, 2) : undefined,
    maxProducers: scarce === "producers" ? 1 : undefined,
    faultsMs: random.between(5_000, 12_000),
    hostiles: drawHostiles(random.fork("hostile"), isHostile),
  };
}

/** Uses a separate random generator, so that the rest of a run does not depend on hostile peers. */
function drawHostiles(random: SeededRandom, isHostile: boolean): number {
  const drawn = random.chance(1, 4) || isHostile;
  return drawn ? random.between(1, 2) : 0;
}
