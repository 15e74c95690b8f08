import { isDeepStrictEqual } from "node:util";
import type { PeerId } from "../../../../src/identity/index.ts";
import type { Lagging, Message } from "../../../../src/streams/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { fits, oddOf, type Parcel, type Parity } from "./plan.ts";

/** A producer keeps a substream without consumers for a minute. Within this shorter time, the gap between two values must be exact. */
const SUBSTREAM_KEPT_US = 45_000_000;

/** The values that programs offered to one producer, over all of its handles, and their outcomes. */
export interface ProducerRecord {
  readonly life: number;
  readonly from: PeerId;
  readonly lagging: Lagging;
  /** Outcomes by place, from 1. Undefined while the value waits, and forever if its program died meanwhile. */
  readonly outcomes: ("taken" | "refused" | undefined)[];
  offered: number;
  /** The number of offered values without an outcome. */
  waiting: number;
  /** An upper bound on the encoded size of all values that were taken. */
  takenBytes: number;
  /** A consumer that got a value after this place loses nothing more, if its producer waits for it. */
  calmFrom: number;
}

interface Last {
  readonly place: number;
  readonly sequence: number;
  readonly atUs: number;
}

/** The values that one consumer handle got. */
export class ConsumerRecord {
  readonly lagging: Lagging;
  readonly parity: Parity | undefined;
  /** It replaces a closed consumer, so its node may advertise it only after ten seconds. */
  isReopened = false;
  readonly last = new Map<number, Last>();

  constructor(lagging: Lagging, parity: Parity | undefined) {
    this.lagging = lagging;
    this.parity = parity;
  }
}

/**
 * Compares each value that a consumer's program gets with the values that the producer's programs sent.
 *
 * `send` is first come, first served, over all handles of a producer. So a producer takes values in the order of their places, and a value is known
 * to be taken before it arrives.
 */
export class StreamJudge {
  readonly #producers = new Map<number, ProducerRecord>();
  readonly #isCalm: boolean;
  #received = 0;
  #missed = 0;
  #taken = 0;
  #refused = 0;

  /** @param isCalm - no link ever fails, so a `wait` producer loses nothing from the start */
  constructor(isCalm: boolean) {
    this.#isCalm = isCalm;
  }

  /** Calls of `send` by outcome. `unknown`: the program died while it waited. */
  get operations() {
    let offered = 0;
    for (const record of this.#producers.values()) offered += record.offered;
    return { ok: this.#taken, notApplied: this.#refused, unknown: offered - this.#taken - this.#refused };
  }
  /** Numbers of values: taken from producers' programs, given to consumers' programs, and reported there as missed. */
  get values() {
    return { sent: this.#taken, received: this.#received, missed: this.#missed };
  }

  begin(lagging: Lagging, from: PeerId): ProducerRecord {
    const calmFrom = this.#isCalm ? 0 : Number.POSITIVE_INFINITY;
    const life = this.#producers.size + 1;
    const record = { life, from, lagging, outcomes: [], offered: 0, waiting: 0, takenBytes: 0, calmFrom };
    this.#producers.set(life, record);
    return record;
  }

  settle(record: ProducerRecord, place: number, outcome: "taken" | "refused", bytes: number): void {
    record.outcomes[place] = outcome;
    record.waiting--;
    if (outcome === "taken") record.takenBytes += bytes;
    if (outcome === "taken") this.#taken++;
    else this.#refused++;
  }

  /** @throws RunViolation */
  onMessage(consumer: ConsumerRecord, message: Message<Parcel>, nowUs: number): void {
    const { value, sequence, missed } = message;
    const { life, place } = value;
    const what = `value ${place} of producer ${life} (${consumer.lagging}), sequence ${sequence}, missed ${missed}`;
    const producer = this.#sent(consumer, message, what);
    const last = consumer.last.get(life);
    if (last?.place === place) throw new RunViolation("stream-once", `${what} came twice`);
    if (last !== undefined && place < last.place)
      throw new RunViolation("stream-order", `${what} came after ${last.place}`);
    const { parity } = consumer;
    const isWanted = (between: number): boolean => parity === undefined || between % 2 === parity.rest;
    const skipped = takenBetween(producer, last?.place ?? 0, place, isWanted);
    if (missed > skipped) throw new RunViolation("stream-gap", `${what}, but only ${skipped} lie before it`);
    if (last !== undefined && nowUs - last.atUs < SUBSTREAM_KEPT_US) {
      if (missed !== skipped || sequence !== last.sequence + missed + 1)
        throw new RunViolation("stream-gap", `${what}, and ${skipped} lie after ${last.place} (${last.sequence})`);
    }
    // A new producer keeps its first values only for the consumers that are advertised.
    const wasAwaited = last !== undefined || !consumer.isReopened;
    if (producer.lagging === "wait" && wasAwaited && (last?.place ?? 0) >= producer.calmFrom && missed > 0)
      throw new RunViolation("stream-wait-loses-nothing", `${what}, though its link lived`);
    consumer.last.set(life, { place, sequence, atUs: nowUs });
    this.#received++;
    this.#missed += missed;
  }

  #sent({ lagging, parity }: ConsumerRecord, { value, from }: Message<Parcel>, what: string): ProducerRecord {
    const producer = this.#producers.get(value.life);
    if (producer?.outcomes[value.place] !== "taken" || producer.from !== from)
      throw new RunViolation("stream-invented", `${what} was not taken from its program`);
    if (!isDeepStrictEqual(value.odd, oddOf(value.place)))
      throw new RunViolation("stream-invented", `${what} is not as it was when it was sent`);
    if (producer.lagging !== lagging || (parity !== undefined && !fits(value, parity)))
      throw new RunViolation("stream-invented", `${what} is nothing that the consumer asked for`);
    return producer;
  }
}

function takenBetween(
  { outcomes }: ProducerRecord,
  after: number,
  before: number,
  isCounted: (place: number) => boolean,
): number {
  let count = 0;
  for (let place = after + 1; place < before; place++) if (outcomes[place] === "taken" && isCounted(place)) count++;
  return count;
}
