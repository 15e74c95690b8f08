import type { JobChange, JobInfo } from "../../../../src/collections/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Home } from "../collections/client.ts";
import type { Start } from "./handlers.ts";
import type { JobsPlan, QueueName } from "./plan.ts";
import { Finishes, isRejected, isSkipped, nameOf, queueOf, TICK_MS } from "./queues.ts";

export type TestJobInfo = JobInfo<number, string, number>;

export const OPEN_STATES = ["waiting", "delayed", "blocked", "running"] as const;
const ENDED_STATES = ["done", "failed", "cancelled"] as const;

/** A job, or an item of the list, that a producer has sent. */
export interface Sent {
  readonly queue: QueueName;
  readonly value: number;
  /** `failed`: the call had no effect. */
  outcome: "ok" | "failed" | "unknown";
  /** Known for acknowledged jobs that are due immediately. */
  position: number | undefined;
  /** The calls of `cancel` that may have had an effect. */
  cancels: number;
  /** The jobs of its `after` that must succeed, by their names here. */
  needs: readonly string[];
}

/** The result of a job, or the reason why it has none. Undefined until it has ended. */
export function endingOf(job: TestJobInfo | undefined): string | undefined {
  if (job?.state === "done") return String(job.result);
  return job?.state === "failed" || job?.state === "cancelled" ? job.failure.reason : undefined;
}

/** What producers, handlers and watchers have seen of each job. It uses none of mosaik's code. */
export class Ledger {
  readonly sent = new Map<string, Sent>();
  /** The latest time of the schedule that a handler has finished. */
  lastTickMs = 0;
  readonly #plan: JobsPlan;
  readonly #starts: Start[] = [];
  /** The results that handlers returned while they held their jobs, or passed to `finish`. */
  readonly #offered = new Set<string>();
  /** The first report that a job has ended. */
  readonly #endings = new Map<string, { readonly ending: string; readonly position: number }>();
  /** What `run` has returned or thrown. */
  readonly #answers = new Map<string, string>();
  readonly #finished = new Set<string>();

  constructor(plan: JobsPlan) {
    this.#plan = plan;
  }

  send(queue: QueueName, value: number): Sent {
    const sent: Sent = { queue, value, outcome: "unknown", position: undefined, cancels: 0, needs: [] };
    this.sent.set(`${queue} ${value}`, sent);
    return sent;
  }

  /** @throws RunViolation `job-ends-once`, `job-schedule`, `job-after` */
  onStart(start: Start): void {
    const { home, queue, name, job } = start;
    this.#starts.push(start);
    const ending = this.#endings.get(name)?.ending;
    // A worker may learn of a cancellation late.
    if (this.#finished.has(name) || (ending !== undefined && ending !== "cancelled"))
      throw new RunViolation(
        queue === "ticks" ? "job-schedule" : "job-ends-once",
        `${name} started on ${home.node.name} after it had ended`,
      );
    for (const parent of job.after) {
      const found = queueOf(home, this.#plan, parent.queue as QueueName).get(parent.id);
      const isNeeded = this.sent.get(name)?.needs.includes(`${parent.queue} ${parent.id}`) === true;
      if (isNeeded ? found?.state !== "done" : endingOf(found) === undefined)
        throw new RunViolation(
          "job-after",
          `${name} started while ${parent.queue} ${parent.id} was ${found?.state ?? "missing"}`,
        );
    }
  }

  /** @returns a result that names this attempt */
  offer({ name, job }: Start, way: "returned" | "finished"): string {
    const result = `${way} ${name} with token ${job.token}`;
    if (job.isHeld || way === "finished") this.#offered.add(result);
    return result;
  }

  /** `finish` has resolved. @throws RunViolation `job-finish-once`, `job-schedule` */
  onFinished({ queue, name, job }: Start): void {
    if (this.#finished.has(name))
      throw new RunViolation(
        queue === "ticks" ? "job-schedule" : "job-finish-once",
        `\`finish\` of ${name} resolved twice`,
      );
    this.#finished.add(name);
    if (queue === "ticks") this.lastTickMs = Math.max(this.lastTickMs, job.dueAtMs);
  }

  onAnswer({ queue, value }: Sent, ending: string): void {
    this.#answers.set(`${queue} ${value}`, ending);
  }

  /** @throws RunViolation `job-ends-once` */
  onChange(queue: QueueName, { job, position }: JobChange<number, string, number>): void {
    if (job === undefined) return;
    const [name, ending] = [nameOf(queue, job), endingOf(job)];
    const first = this.#endings.get(name);
    if (first === undefined && ending !== undefined) this.#endings.set(name, { ending, position });
    if (first === undefined || ending === first.ending || (ending === undefined && position < first.position)) return;
    const text = `${name} had ended at position ${first.position} (${first.ending}), and at ${position} it is ${job.state} (${ending})`;
    throw new RunViolation("job-ends-once", text);
  }

  /** The jobs whose `finish` has resolved so far. */
  get finished(): readonly string[] {
    return [...this.#finished];
  }

  /**
   * Checks a member once all queues have drained.
   *
   * @param finished - taken before the member synced, because the schedule keeps running
   * @throws RunViolation
   */
  evaluate(home: Home, finished: readonly string[], isSerial: (queue: QueueName) => boolean): void {
    const finishes = home.group.collection(Finishes);
    for (const [name, count] of finishes) {
      const isTick = name.startsWith("ticks");
      if (count > 1)
        throw new RunViolation(
          isTick ? "job-schedule" : "job-finish-once",
          `\`finish\` of ${name} committed ${count} times`,
        );
      if (isTick && Number(name.split(" ")[1]) % TICK_MS !== 0)
        throw new RunViolation("job-schedule", `${name} is not a scheduled time`);
    }
    for (const name of finished)
      if (!finishes.has(name))
        throw new RunViolation("job-finish-once", `\`finish\` of ${name} resolved, but its write is missing`);
    const jobs = this.#endedJobs(home);
    for (const [name, sent] of this.sent) this.#judgeJob(name, sent, jobs, finishes.has(name));
    for (const queue of ["orders", "feed"] as const) if (isSerial(queue)) this.#judgeOrder(queue);
  }

  #endedJobs(home: Home): ReadonlyMap<string, TestJobInfo> {
    const jobs = new Map<string, TestJobInfo>();
    for (const queue of ["tasks", "orders", "feed"] as const) {
      for (const job of ENDED_STATES.flatMap((state) => [...queueOf(home, this.#plan, queue).jobs(state)])) {
        const name = nameOf(queue, job);
        if (jobs.has(name) || !this.sent.has(name))
          throw new RunViolation(
            queue === "feed" ? "job-follows" : "job-runs",
            `there are more jobs for ${name} than were sent`,
          );
        jobs.set(name, job);
        this.onChange(queue, { id: job.id, job, position: home.group.position });
      }
    }
    return jobs;
  }

  #judgeJob(name: string, sent: Sent, jobs: ReadonlyMap<string, TestJobInfo>, hasFinished: boolean): void {
    const job = jobs.get(name);
    const [ending, answer] = [endingOf(job), this.#answers.get(name)];
    const outcome = sent.queue === "feed" && isSkipped(sent.value) ? "failed" : sent.outcome;
    if (outcome === (job === undefined ? "ok" : "failed")) {
      const text = job === undefined ? "was acknowledged, but has no job" : "was rejected or skipped, but has a job";
      throw new RunViolation(sent.queue === "feed" ? "job-follows" : "job-runs", `${name} ${text}`);
    }
    if (hasFinished !== (ending?.startsWith("finished") === true))
      throw new RunViolation(
        "job-finish-once",
        `the write of \`finish\` is ${hasFinished ? "there" : "missing"}, but ${name} ended as: ${ending}`,
      );
    if (ending === undefined) return;
    const isEarned = isRejected(sent.value)
      ? ending === "rejected"
      : this.#offered.has(ending) && ending.includes(` ${name} `);
    const lacksParent = ending === "dependency-failed" && sent.needs.some((one) => jobs.get(one)?.state !== "done");
    if (!isEarned && !lacksParent && !(ending === "cancelled" && sent.cancels > 0))
      throw new RunViolation("job-runs", `no handler that held ${name} gave it this outcome: ${ending}`);
    if (answer !== undefined && answer !== ending)
      throw new RunViolation("job-results", `\`run\` of ${name} got "${answer}", but the job ended as: ${ending}`);
  }

  /** No attempt at a job starts after one at a later job with the same key. */
  #judgeOrder(queue: QueueName): void {
    const latest = new Map<string | undefined, { readonly name: string; readonly position: number }>();
    for (const { name, job } of this.#starts.filter((start) => start.queue === queue)) {
      const [position, previous] = [this.sent.get(name)?.position, latest.get(job.key)];
      if (position === undefined) continue;
      if (previous !== undefined && position < previous.position) {
        const text = `${name} (added at position ${position}) started after ${previous.name} (at ${previous.position}), with the same key`;
        throw new RunViolation(queue === "feed" ? "job-follows" : "job-key-order", text);
      }
      latest.set(job.key, { name, position });
    }
  }
}
