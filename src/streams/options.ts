import { type AdmissionRule, checkRule, type Peer, type PeerCount } from "../discovery/index.ts";
import { badOption, checkFields, checkSynchronous, LIMITS, parseNumber } from "../env/index.ts";
import type { ConsumerOptions, Lagging, ProducerOptions } from "./types.ts";

export interface CheckedProducerOptions {
  readonly require: AdmissionRule;
  readonly maxConsumers: number;
  readonly maxQueued: number;
  readonly maxQueuedBytes: number;
  readonly lagging: Lagging;
  readonly onlineWhen: PeerCount;
  readonly undelivered: ((value: unknown) => void) | undefined;
}

export interface CheckedConsumerOptions {
  readonly require: AdmissionRule;
  readonly maxProducers: number | undefined;
  readonly prefer: ((peer: Peer) => number) | undefined;
  readonly maxQueued: number;
  readonly onInvalid: "skip" | "disconnect";
  readonly onlineWhen: PeerCount;
}

const RULE = ["tags", "maxRttMs", "where", "ticket"];
/** The fields of a `PeerCount`. */
export const COUNT_FIELDS = ["tags", "maxRttMs", "where", "minimumOf"];
const LAGGING: readonly Lagging[] = ["disconnect", "drop-oldest", "drop-newest", "wait"];
const QUEUED_MAX = 1_000_000;

/** Checks the options and adds the defaults. @throws `bad-option` */
export function checkProducerOptions<In>(options: ProducerOptions<In>): CheckedProducerOptions {
  checkFields(options, "options", [
    "require",
    "maxConsumers",
    "maxQueued",
    "maxQueuedBytes",
    "lagging",
    "onlineWhen",
    "undelivered",
  ]);
  const { lagging = "disconnect", undelivered } = options;
  if (!LAGGING.includes(lagging)) throw badOption("lagging", `must be one of ${LAGGING.join(", ")}`);
  checkFunction("undelivered", undelivered);
  return {
    require: checkRule("require", options.require, RULE),
    maxConsumers: checkCount(
      "maxConsumers",
      options.maxConsumers,
      LIMITS.streamConsumersMax,
      LIMITS.streamConsumersMax,
    ),
    maxQueued: checkCount("maxQueued", options.maxQueued, LIMITS.streamQueuedMax, QUEUED_MAX),
    maxQueuedBytes: checkCount("maxQueuedBytes", options.maxQueuedBytes, LIMITS.streamQueuedBytesMax, 2 ** 31),
    lagging,
    onlineWhen: checkPeerCount(options.onlineWhen, { minimumOf: 1 }),
    undelivered: undelivered as CheckedProducerOptions["undelivered"],
  };
}

/** Checks the options and adds the defaults. `criteria` is checked elsewhere. @throws `bad-option` */
export function checkConsumerOptions(options: ConsumerOptions<unknown>): CheckedConsumerOptions {
  if (typeof options === "function") {
    throw badOption("options", "must be an object; read values with `for await (const value of consumer)`");
  }
  checkFields(options, "options", [
    "require",
    "criteria",
    "maxProducers",
    "prefer",
    "maxQueued",
    "onInvalid",
    "onlineWhen",
  ]);
  const { onInvalid = "skip", prefer } = options;
  if (onInvalid !== "skip" && onInvalid !== "disconnect")
    throw badOption("onInvalid", "must be `skip` or `disconnect`");
  checkFunction("prefer", prefer);
  return {
    require: checkRule("require", options.require, RULE),
    maxProducers:
      options.maxProducers === undefined ? undefined : checkCount("maxProducers", options.maxProducers, 1, QUEUED_MAX),
    prefer,
    maxQueued: checkCount("maxQueued", options.maxQueued, LIMITS.streamQueuedMax, QUEUED_MAX),
    onInvalid,
    onlineWhen: checkPeerCount(options.onlineWhen, { minimumOf: 0 }),
  };
}

function checkCount(option: string, given: unknown, otherwise: number, max: number): number {
  if (given === undefined) return otherwise;
  const value = parseNumber(given);
  if (Number.isInteger(value) && (value as number) >= 1 && (value as number) <= max) return value as number;
  throw badOption(option, `must be a whole number from 1 to ${max}`);
}

function checkFunction(option: string, value: unknown): void {
  if (value !== undefined) checkSynchronous(option, value);
}

/** @throws `bad-option` */
export function checkPeerCount(count: PeerCount | undefined, otherwise: PeerCount, option = "onlineWhen"): PeerCount {
  if (count === undefined) return otherwise;
  if (typeof count === "number") throw badOption(option, `must be an object: \`{ minimumOf: ${count} }\``);
  const checked = checkRule(option, count as PeerCount & AdmissionRule, COUNT_FIELDS);
  const { minimumOf } = checked as PeerCount;
  if (minimumOf !== undefined && !(Number.isInteger(minimumOf) && minimumOf >= 0)) {
    throw badOption(`${option}.minimumOf`, "must be a whole number");
  }
  return checked;
}
