import { type AdmissionRule, checkRule, type Peer, type PeerCount } from "../discovery/index.ts";
import { badOption, checkFields, checkSynchronous, LIMITS } from "../env/index.ts";
import { checkCount, checkPeerCount, RULE_FIELDS } from "../matching/index.ts";
import type { ConsumerOptions, Lagging, ProducerOptions } from "./types.ts";

export interface CheckedProducerOptions {
  readonly require: AdmissionRule;
  readonly maxConsumers: number;
  readonly maxQueued: number;
  readonly maxQueuedBytes: number;
  readonly lagging: Lagging;
  readonly onlineWhen: PeerCount;
  /** True without `onlineWhen`. */
  readonly keepsFirstValues: boolean;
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

const LAGGING: readonly Lagging[] = ["disconnect", "drop-oldest", "drop-newest", "wait"];
const QUEUED_MAX = 1_000_000;

/**
 * Checks the options and adds the defaults.
 *
 * @throws `bad-option`
 */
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
    require: checkRule("require", options.require, RULE_FIELDS),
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
    keepsFirstValues: options.onlineWhen === undefined,
    undelivered: undelivered as CheckedProducerOptions["undelivered"],
  };
}

/**
 * Checks the options and adds the defaults. `criteria` is checked elsewhere.
 *
 * @throws `bad-option`
 */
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
    require: checkRule("require", options.require, RULE_FIELDS),
    maxProducers:
      options.maxProducers === undefined ? undefined : checkCount("maxProducers", options.maxProducers, 1, QUEUED_MAX),
    prefer,
    maxQueued: checkCount("maxQueued", options.maxQueued, LIMITS.streamQueuedMax, QUEUED_MAX),
    onInvalid,
    onlineWhen: checkPeerCount(options.onlineWhen, { minimumOf: 0 }),
  };
}

function checkFunction(option: string, value: unknown): void {
  if (value !== undefined) checkSynchronous(option, value);
}
