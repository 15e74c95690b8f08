import type { SeededRandom } from "../../../../src/env/index.ts";
import { defineService } from "../../../../src/index.ts";

/** What the handler does after `workMs`. `hang` waits for its signal instead, and `stuck` ignores the signal and outlasts the deadline. */
export type Behavior = "reply" | "throw" | "reject" | "hang" | "stuck";

export interface Request {
  readonly id: number;
  readonly behavior: Behavior;
  /** 0: the handler is synchronous. */
  readonly workMs: number;
  readonly pad: string;
}

/** Identifies the run of a handler that produced it. It is also the `data` of a rejection. */
export interface Reply {
  readonly id: number;
  readonly run: number;
  readonly pad: string;
}

export const SERVICES = [false, true].map((idempotent) => ({
  idempotent,
  definition: defineService<Request, Reply>(idempotent ? "quote" : "charge", { idempotent }),
}));
export type Service = (typeof SERVICES)[number];

/** A deadline that a call only reaches because of a fault. */
export const PATIENT_MS = 30_000;

/** One call, as its caller plans it. */
export interface CallPlan extends Omit<Request, "id"> {
  readonly timeoutMs: number;
  /** The caller aborts after this time. */
  readonly abortMs?: number | undefined;
  /** The name of the server to call. */
  readonly to?: string | undefined;
}

export interface ServicePlan {
  readonly servers: readonly string[];
  /** These may include servers, which then also call themselves. */
  readonly callers: readonly string[];
  /** The only faults are graceful restarts of one server at a time. */
  readonly isRolling: boolean;
  readonly concurrency: number;
  /** The number of loops that call each service on each calling node. */
  readonly loops: number;
  /** The length of every tenth request and reply. */
  readonly largePad: number;
  readonly faultsMs: number;
}

export function drawServicePlan(random: SeededRandom): ServicePlan {
  const isRolling = random.chance(1, 4);
  const servers = ["s1", "s2", "s3"].slice(0, random.between(isRolling ? 2 : 1, 3));
  const clients = ["c1", "c2"].slice(0, random.between(1, 2));
  return {
    servers,
    callers: !isRolling && random.chance(1, 2) ? ["s1", ...clients] : clients,
    isRolling,
    concurrency: random.pick([1, 2, 4, 16]),
    loops: random.between(2, 4),
    largePad: random.pick([100, 100, 5_000, 100_000]),
    faultsMs: random.between(6_000, 12_000),
  };
}

export function drawCall(random: SeededRandom, plan: ServicePlan): CallPlan {
  const pad = "x".repeat(random.chance(1, 10) ? plan.largePad : 10);
  const to = random.chance(1, 8) ? random.pick(plan.servers) : undefined;
  const abortMs = random.chance(1, 8) ? random.pick([0, 1, random.between(2, 300)]) : undefined;
  const common = { pad, to, abortMs };
  const shortMs = random.pick([random.between(1, 5), random.between(20, 600)]);
  if (random.chance(1, 60)) return { ...common, behavior: "stuck", workMs: shortMs + 1_000, timeoutMs: shortMs };
  if (random.chance(1, 12)) {
    return { ...common, behavior: "hang", workMs: 0, timeoutMs: abortMs === undefined ? shortMs : 3_000 };
  }
  return {
    ...common,
    behavior: random.pick<Behavior>(["reply", "reply", "reply", "reply", "throw", "reject"]),
    workMs: random.pick([0, random.between(1, 20), random.between(20, 300)]),
    timeoutMs: random.pick([shortMs, 2_000, plan.isRolling ? PATIENT_MS : 5_000, PATIENT_MS]),
  };
}
