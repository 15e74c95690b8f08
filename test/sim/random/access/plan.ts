import type { SeededRandom } from "../../../../src/env/index.ts";

export const VOTERS = ["ada", "bob", "cyd"] as const;
/** A member without a vote, so the group goes on while it is out. */
export const GUEST = "dan";
export const STRANGER = "eve";
export const NEWCOMER = "fay";

export const OLD_SECRET = "the old secret of this network";
export const NEW_SECRET = "the new secret of this network";

export const ACTS = ["revoke", "lapse", "rotate-secret", "rotate-keys", "key-server-away", "issuer-away"] as const;
export type Act = (typeof ACTS)[number];

/** What an outsider presents. With `wrong-secret` its ticket is genuine. */
export const FORGERIES = ["none", "copied", "foreign-key", "expired", "wrong-secret"] as const;
export type Forgery = (typeof FORGERIES)[number];

export const FAULTS = ["cut", "cut-one-way", "reset", "half-open", "delay", "crash", "pause", "clock-jump"] as const;
export type Fault = (typeof FAULTS)[number];

/** A wall clock is wrong by this much at most. Peers refuse the entries of a clock that is further off. */
export const JUMP_MS_MAX = 20_000;
export const SHORT_LIFE_MS_MAX = 20_000;

export interface AccessPlan {
  readonly hasSecret: boolean;
  /** `shared`: HS256. `given`: Ed25519 keys in the rule. `published`: Ed25519 keys from a key server. */
  readonly keys: "shared" | "given" | "published";
  /** The time that validators take. 0: they answer at once. */
  readonly validatorMs: number;
  /** A renewal ends the back-off of a node that was refused. So only long lives show how long such a node can stay out. */
  readonly ticketLifeMs: number;
  readonly toleranceMs: number;
  /** The part of the rule that consults the list of revoked peers. */
  readonly revokesBy: "where" | "validator";
  /** The network starts without tickets and `require`, and gets them while it runs. */
  readonly isRuleLate: boolean;
  /** Producers ask for a ticket, too. */
  readonly hasStreamRule: boolean;
  /** A group costs more than all the rest, so not every run has one. */
  readonly hasGroup: boolean;
  /** The group has roles, and the guest is a reader. */
  readonly hasRoles: boolean;
  /** What the outsider that runs a full node presents. Undefined if there is none. */
  readonly stranger: Forgery | undefined;
  /** The same for the outsider that sends hand-crafted frames. */
  readonly hand: Forgery | undefined;
  readonly acts: readonly Act[];
  /** Empty in a calm run. */
  readonly faults: readonly Fault[];
}

export function drawAccessPlan(random: SeededRandom): AccessPlan {
  const acts = shuffled(random, ACTS).slice(0, random.pick([1, 1, 1, 2]));
  const hasSecret = acts.includes("rotate-secret") || random.chance(2, 5);
  const keys = acts.includes("key-server-away") ? "published" : random.pick(["shared", "given", "published"] as const);
  const isRuleLate = random.chance(1, 5);
  const forgeries = FORGERIES.filter((forgery) => hasSecret || forgery !== "wrong-secret");
  const needsEnds = acts.includes("lapse") || acts.includes("issuer-away");
  const faults = FAULTS.filter(() => random.chance(1, 2));
  const hasGroup = random.chance(1, 5);
  const strangers = random.pick(["whole", "whole", "hand", "hand", "both"] as const);
  return {
    hasSecret,
    keys,
    validatorMs: random.pick([0, 0, 0, 20, 300, 800]),
    ticketLifeMs: needsEnds || random.chance(1, 2) ? random.between(8_000, SHORT_LIFE_MS_MAX) : 3_600_000,
    toleranceMs: random.pick([0, 0, 2_000]),
    revokesBy: random.pick(["where", "validator"] as const),
    isRuleLate,
    hasStreamRule: !isRuleLate && random.chance(1, 4),
    hasGroup,
    hasRoles: hasGroup && !isRuleLate && random.chance(1, 2),
    stranger: strangers === "hand" ? undefined : random.pick(forgeries),
    hand: strangers === "whole" ? undefined : random.pick(forgeries),
    acts,
    faults: random.chance(2, 5) ? [] : faults,
  };
}

export function shuffled<T>(random: SeededRandom, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}
