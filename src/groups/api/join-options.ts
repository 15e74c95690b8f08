import {
  badOption,
  checkBoolean,
  checkExpect,
  checkFields,
  checkInteger,
  expectRule,
  kindOf,
  LIMITS,
  nearestName,
  parseNumber,
} from "../../env/index.ts";
import { type Secret, secretsOf, UniqueId } from "../../identity/index.ts";
import type { IncarnationId, StorageFactory } from "../../storage/index.ts";
import type { Timing } from "../driver/raft-driver.ts";
import { isApplicationMachine, type MachineRuntime } from "../machine/runtime.ts";
import { type CheckedRule, checkGroupRule } from "../peers/access-rule-options.ts";
import type { GroupTuning, GroupUpdate, OpenOptions, RoleOptions } from "./types.ts";

const JOIN_OPTIONS = [
  "machine",
  "expect",
  "formation",
  "leadership",
  "timeoutMs",
  "secret",
  "require",
  "maxVoters",
  "storage",
  "autoRecover",
  "discard",
  "acceptHistory",
  "from",
  "tuning",
] as const;
const IN_CREATE = "pass it to `Network.create(name, options)`";
const MACHINE = "pass a state machine as `{ machine: Counter, expect: 3 }`";
const EXPECT = "use `expect` to set how many members are needed to form the group";
/** Hints for options that are commonly passed to `join` by mistake. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    "listen bootstrap dataDir identity advertise tags attributes tickets logger"
      .split(" ")
      .map((name) => [name, IN_CREATE]),
  ),
  ...Object.fromEntries("name commands queries state".split(" ").map((name) => [name, MACHINE])),
  ...Object.fromEntries("size members replicas nodes count quorum".split(" ").map((name) => [name, EXPECT])),
  ...Object.fromEntries(["write", "vote"].map((name) => [name, `put it in \`require: { ${name}: ... }\``])),
  observer: 'use `leadership: "observer"`',
};
const TUNING = [
  "heartbeatIntervalMs",
  "electionTimeoutMs",
  "promoteAfterMs",
  "removeDeadAfterMs",
  "sessionTtlMs",
  "snapshotEveryEntries",
  "spreadLeaders",
  "versionDelayMs",
] as const;
const RELUCTANT_FACTOR = 3;

/**
 * Rejects misspelled options and those that belong to a different call.
 *
 * @throws `bad-option`
 */
export function checkJoinFields(options: RoleOptions & OpenOptions): void {
  checkFields(options, "options", JOIN_OPTIONS, ELSEWHERE);
  const { tuning } = options;
  if (tuning !== undefined) checkFields(tuning, "tuning", TUNING);
}

/**
 * Validates the whole change first, so that an invalid one has no effect.
 *
 * @throws `bad-option`
 */
export function checkGroupUpdate(change: GroupUpdate): {
  readonly secrets: readonly Secret[] | undefined;
  readonly rule: CheckedRule | undefined;
} {
  const fixed = Object.fromEntries(JOIN_OPTIONS.map((name) => [name, "it can only be set in `join`"]));
  checkFields(change, "change", ["secret", "require"], { ...ELSEWHERE, ...fixed });
  const secrets = change.secret === undefined ? undefined : secretsOf(change.secret);
  return { secrets, rule: change.require === undefined ? undefined : checkGroupRule(change.require) };
}

/** Validates `from`. It requires `expect: 1`, because other initial members might start with a different state. */
export function sourceOf({ from }: OpenOptions, expect: number | undefined): OpenOptions["from"] {
  if (from === undefined) return undefined;
  if (typeof from === "string")
    throw badOption("from", "must be the bytes of an export: write `createReadStream(path)`");
  const isIterable =
    typeof from === "object" && from !== null && (Symbol.asyncIterator in from || Symbol.iterator in from);
  if (!isIterable) throw badOption("from", `must be an iterable of the bytes of an export, got ${kindOf(from)}`);
  // A `Uint8Array`, as from `readFile`, is an iterable of numbers.
  if (expect === 1) return from instanceof Uint8Array ? [from] : from;
  throw badOption("from", "requires `expect: 1`: this member imports the state, and the others join afterwards");
}

export function expectOf(options: RoleOptions, byDefault: () => number | undefined): number {
  const given = "expect" in options ? options.expect : undefined;
  const expect = checkExpect(given) ?? byDefault();
  if (expect !== undefined) return expect;
  const fix = "Pass it here or to `Network.create`. Only a node from `Network.fromEnv` reads it from MOSAIK_EXPECT";
  throw badOption("expect", `is missing: it must be ${expectRule()}. ${fix}`);
}

/** How messages explain a minimum that depends on a different option. */
type MinimumBasis = Readonly<{ setting: string; formula: string }>;
const HEARTBEATS: MinimumBasis = { setting: "heartbeat", formula: "4 heartbeat intervals" };
const ELECTION_TIMEOUT: MinimumBasis = { setting: "election timeout", formula: "the election timeout" };

export function timingOf({ tuning, ...options }: OpenOptions & { readonly leadership?: unknown }): Timing {
  /**
   * Reads one option in milliseconds.
   *
   * @param basis - set if the minimum depends on a different option
   */
  const ms = (name: keyof GroupTuning, otherwise: number, min: number, max: number, basis?: MinimumBasis): number => {
    const given = tuning?.[name] ?? undefined;
    const value = Number(given ?? otherwise);
    if (value >= min && value <= max) return value;
    if (given === undefined && basis !== undefined) {
      const problem = `is not set, and the default of ${otherwise} is too short for this ${basis.setting}`;
      throw badOption(`tuning.${name}`, `${problem}: set it to at least ${min}`);
    }
    const least = basis === undefined ? min : `${min} (${basis.formula})`;
    throw badOption(`tuning.${name}`, `must be from ${least} to ${max}, got ${kindOf(given)}`);
  };
  const isGiven = (name: keyof GroupTuning): boolean => (tuning?.[name] ?? "") !== "";
  const heartbeatIntervalMs = ms("heartbeatIntervalMs", 150, 25, 60_000);
  const electionTimeoutMs = ms("electionTimeoutMs", 1_000, 4 * heartbeatIntervalMs, 600_000, HEARTBEATS);
  return {
    heartbeatIntervalMs,
    electionTimeoutMs,
    electionFactor: factorOf(options),
    neverLeads: "leadership" in options && options.leadership === "never",
    spreadLeaders: spreadLeadersOf(tuning?.spreadLeaders),
    promoteAfterMs: ms("promoteAfterMs", 1_000, 0, 3_600_000),
    removeDeadAfterMs: ms("removeDeadAfterMs", 30_000, electionTimeoutMs, 86_400_000, ELECTION_TIMEOUT),
    sessionTtlMs: ms("sessionTtlMs", 600_000, electionTimeoutMs, 604_800_000, ELECTION_TIMEOUT),
    versionDelayMs: isGiven("versionDelayMs") ? ms("versionDelayMs", 0, 0, 604_800_000) : undefined,
  };
}

function spreadLeadersOf(given: unknown = true): boolean {
  return checkBoolean("tuning.spreadLeaders", given);
}

export function maxVotersOf(given: unknown): number {
  if (given === undefined) return LIMITS.votersMax;
  return checkInteger("maxVoters", parseNumber(given), 1, LIMITS.votersMax);
}

export function snapshotEveryOf({ tuning }: OpenOptions): number | undefined {
  const given = tuning?.snapshotEveryEntries ?? undefined;
  if (given === undefined) return undefined;
  return checkInteger("tuning.snapshotEveryEntries", parseNumber(given), 8, 100_000_000);
}

export function autoRecoverOf(given: unknown, storage: StorageFactory): boolean {
  if (given === undefined || given === false) return false;
  if (given !== true) throw badOption("autoRecover", `must be true or false, got ${kindOf(given)}`);
  if (storage.isDurable)
    throw badOption(
      "autoRecover",
      'is only for in-memory groups, because voters on disk can return: remove it, or pass `storage: "memory"`',
    );
  return true;
}

export function discardOf(discard: unknown): IncarnationId | undefined {
  if (discard === undefined || UniqueId.is(discard)) return discard as IncarnationId | undefined;
  const problem = "must be an incarnation ID (64 hex digits) from `group.when.rival()` or the log";
  throw badOption("discard", `${problem}, got ${kindOf(discard)}`);
}

export function acceptHistoryOf(options: object, runtime: MachineRuntime): number | undefined {
  const given: unknown = Reflect.get(options, "acceptHistory");
  if (given === undefined) return undefined;
  if (!isApplicationMachine(runtime))
    throw badOption("acceptHistory", "is only for your own state machines: remove it");
  const series = parseNumber(given);
  if (Number.isSafeInteger(series) && (series as number) > 0) return series as number;
  throw badOption("acceptHistory", `must be the number from the problem \`history-changed\`, got ${kindOf(given)}`);
}

function factorOf(options: object): number {
  const leadership: unknown = Reflect.get(options, "leadership");
  if (leadership === undefined || ["normal", "never", "observer"].includes(leadership as string)) return 1;
  if (leadership === "reluctant") return RELUCTANT_FACTOR;
  const factor: unknown = (leadership as { reluctant?: unknown } | null)?.reluctant;
  if (typeof factor === "number" && factor >= 1 && factor <= 100) return factor;
  const meant =
    typeof leadership === "string" ? nearestName(leadership, ["normal", "reluctant", "never", "observer"]) : undefined;
  const advice = meant === undefined ? "" : `; did you mean \`${meant}\`?`;
  throw badOption(
    "leadership",
    `must be \`normal\`, \`reluctant\`, \`{ reluctant: 1 to 100 }\`, \`never\` or \`observer\`${advice}`,
  );
}
