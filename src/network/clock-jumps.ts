import type { Env, ProblemReporter } from "../env/index.ts";

/** A smaller change between two checks is drift, or noise of the measurement. */
const STEP_MS_MIN = 1_000;
/** Steps are reported once they add up to this. */
const JUMP_MS_MIN = 10_000;
/** A clock that stays at its new time for this long, and agrees with its peers, was probably corrected. */
const LASTS_MS = 300_000;

type Clocks = Pick<Env, "clock" | "suspendedMs">;

/**
 * Reports `clock-jumped` if the wall clock moves against the monotonic one. Both keep running while the process is
 * blocked or stopped, so that is no jump. The monotonic clock may stop while the host sleeps, so that time is deducted.
 */
export class ClockJumps {
  readonly #env: Clocks;
  readonly #problems: ProblemReporter;
  readonly #differsFromPeers: () => boolean;
  /** The wall clock minus the monotonic one, at the last check. */
  #offsetMs: number | undefined;
  #suspendedMs: number;
  /** The sum of the recent steps. */
  #jumpMs = 0;
  #lastStepMs = 0;

  /** @param differsFromPeers - returns true while a peer's clock seems to differ */
  constructor(env: Clocks, problems: ProblemReporter, differsFromPeers: () => boolean) {
    this.#env = env;
    this.#problems = problems;
    this.#differsFromPeers = differsFromPeers;
    this.#suspendedMs = env.suspendedMs?.() ?? 0;
    this.check();
  }

  /** Called once per second. */
  check(): void {
    const { clock } = this.#env;
    const nowMs = clock.monotonicMs();
    const offsetMs = clock.wallMs() - nowMs;
    // The process was stopped between the two readings.
    if (clock.monotonicMs() - nowMs > STEP_MS_MIN / 2) return;
    const stepMs = offsetMs - (this.#offsetMs ?? offsetMs);
    this.#offsetMs = offsetMs;
    if (Math.abs(stepMs) >= STEP_MS_MIN) this.#onStep(stepMs, nowMs);
    if (this.#jumpMs === 0 || nowMs - this.#lastStepMs < LASTS_MS) return;
    if (Math.abs(this.#jumpMs) >= JUMP_MS_MIN && this.#differsFromPeers()) return;
    this.#jumpMs = 0;
    this.#problems.end("clock-jumped", "");
  }

  #onStep(stepMs: number, nowMs: number): void {
    const suspendedMs = this.#env.suspendedMs?.() ?? 0;
    const sleptMs = Math.min(Math.max(0, suspendedMs - this.#suspendedMs), Math.max(0, stepMs));
    this.#suspendedMs = suspendedMs;
    this.#jumpMs += stepMs - sleptMs;
    this.#lastStepMs = nowMs;
    const jumpMs = Math.round(this.#jumpMs);
    if (Math.abs(jumpMs) < JUMP_MS_MIN) return this.#problems.end("clock-jumped", "");
    const jump = `${Math.round(Math.abs(jumpMs) / 1_000)} s ${jumpMs > 0 ? "forward" : "back"}`;
    const text = `this node's clock jumped ${jump}, so delayed jobs, expiry times and tickets may be early or late`;
    const fix = "check the host's time, and synchronize it with NTP";
    this.#problems.begin("clock-jumped", "", `${text}: ${fix}`, { fields: { jumpMs } });
  }
}
