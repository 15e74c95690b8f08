import { RunViolation } from "../../invariants/index.ts";
import type { Home } from "../collections/client.ts";
import type { JobsPlan, PlannedLimit, QueueName } from "./plan.ts";
import type { TestJob } from "./queues.ts";

/** One call of a handler. */
export interface Start {
  readonly home: Home;
  readonly queue: QueueName;
  readonly name: string;
  readonly job: TestJob;
  /** Identifies the call of `work`. */
  readonly worker: string;
}

/** Jobs that share a limit: a queue, or one of its keys. */
type Scope = Readonly<{ name: string; limit: PlannedLimit }>;

/** A node's clock counts microseconds, which are fractions here. */
const ROUNDING_MS = 1e-6;

const describe = ({ name, home, job }: Start): string => `${name} on ${home.node.name} (token ${job.token})`;

/** Checks the handlers of all nodes against each other, by the `isHeld` and `token` that they see. */
export class Handlers {
  readonly #plan: JobsPlan;
  /** The group's time when it issued a token. */
  readonly #timeOf: (token: number) => number;
  /** The handlers that have not returned, by job id or scope. */
  readonly #running = new Map<string, { readonly max: number; readonly isJob: boolean; readonly starts: Set<Start> }>();
  readonly #tokens = new Map<string, number>();
  readonly #startTimes = new Map<string, number[]>();

  constructor(plan: JobsPlan, timeOf: (token: number) => number) {
    this.#plan = plan;
    this.#timeOf = timeOf;
  }

  /** Jobs with one key run one at a time in this queue. */
  isSerial(queue: QueueName): boolean {
    return (this.#plan.limits[queue].limitPerKey?.running ?? 1) === 1;
  }

  /** @throws RunViolation `job-holders`, `job-limits`, `job-rates`, `job-tokens` */
  add(start: Start): void {
    const { queue, job } = start;
    const { limit = {}, limitPerKey = {} } = this.#plan.limits[queue];
    const [ownName, keyName] = [`${queue} job ${job.id}`, `${queue} ${job.key}`];
    const scopes: Scope[] = [{ name: queue, limit }];
    if (job.key !== undefined) scopes.push({ name: keyName, limit: { running: 1, ...limitPerKey } });
    this.#enter(start, ownName, 1, true);
    for (const { name, limit } of scopes)
      if (limit.running !== undefined) this.#enter(start, name, limit.running, false);
    this.check();
    this.#checkToken(start, ownName);
    if (job.key !== undefined && this.isSerial(queue)) this.#checkToken(start, keyName);
    // The group counts a start at its token's time. A worker that got its jobs late also keeps to the rate by its own clock.
    const ownMs = start.home.node.machine.env.clock.monotonicUs() / 1_000;
    for (const { name, limit } of scopes) {
      this.#checkRate(start, { name, limit }, this.#timeOf(job.token));
      this.#checkRate(start, { name: `${name} in worker ${start.worker}`, limit }, ownMs);
    }
  }

  remove(start: Start): void {
    for (const [name, { starts }] of this.#running)
      if (starts.delete(start) && starts.size === 0) this.#running.delete(name);
  }

  /** Runs after every event. Paused processes count too, because `isHeld` reads the clock. @throws RunViolation `job-holders`, `job-limits` */
  check(): void {
    for (const [name, { max, isJob, starts }] of this.#running) {
      if (starts.size <= max) continue;
      for (const start of starts) if (start.home.node.machine.life !== start.home.life) starts.delete(start);
      const held = [...starts].filter(({ job }) => job.isHeld);
      if (held.length <= max) continue;
      const text = `${name} allows ${max} at once, but these are held: ${held.map(describe).join(", ")}`;
      throw new RunViolation(isJob ? "job-holders" : "job-limits", text);
    }
  }

  #enter(start: Start, name: string, max: number, isJob: boolean): void {
    this.#running.set(name, { max, isJob, starts: (this.#running.get(name)?.starts ?? new Set<Start>()).add(start) });
  }

  #checkToken(start: Start, name: string): void {
    const previous = this.#tokens.get(name) ?? 0;
    if (start.job.token <= previous)
      throw new RunViolation("job-tokens", `${describe(start)} started after token ${previous} of ${name}`);
    this.#tokens.set(name, start.job.token);
  }

  #checkRate(start: Start, { name, limit: { rate } }: Scope, atMs: number): void {
    if (rate === undefined) return;
    const times = [...(this.#startTimes.get(name) ?? []), atMs].sort((a, b) => a - b);
    this.#startTimes.set(name, times);
    for (const [at, timeMs] of times.entries()) {
      const spanMs = (times[at + rate.count] ?? Number.POSITIVE_INFINITY) - timeMs;
      if (spanMs >= rate.perMs - ROUNDING_MS) continue;
      const text = `${name} allows ${rate.count} starts in ${rate.perMs} ms, but had one more within ${spanMs} ms: ${describe(start)}`;
      throw new RunViolation("job-rates", text);
    }
  }
}
