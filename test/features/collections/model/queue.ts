/** A job queue as one array, following the doc comments of `Queue`. It is slow on purpose: every question is answered by a scan. */
import type { JobOptions, JobState, Limit } from "../../../../src/index.ts";

export interface Settings {
  readonly limit: Limit;
  readonly limitPerKey: Limit;
  readonly keepDoneMs: number;
  readonly keepFailedMs: number;
  readonly attempts: number;
  readonly backoffMs: number;
}

export interface ModelJob {
  id: string;
  value: number;
  key: string | undefined;
  priority: number;
  state: JobState;
  attempts: number;
  progress: number | undefined;
  reason: string | undefined;
  result: number | undefined;
  addedAtMs: number;
  dueAtMs: number;
  startedAtMs: number | undefined;
  endedAtMs: number | undefined;
  /** When its delay ends. */
  wakeAtMs: number;
  /** The tick at which it was added, became due, or ended. */
  tick: number;
  /** For a job with a key that was retried: the tick at which it became due again. */
  retryTick?: number | undefined;
  after: readonly string[];
  /** The jobs of `after` that it keeps from being dropped, and those that it still waits for. */
  keeps: string[];
  awaits: string[];
  /** The jobs of `after` that did not succeed. */
  failed: string[];
  /** It waits for its retry behind the later jobs with its key. */
  givesWay?: boolean | undefined;
  replacement: readonly [number, JobOptions] | undefined;
}

/** A running handler. */
export interface Slot {
  readonly job: ModelJob;
  readonly key: string | undefined;
  /** Its outcome still decides about the job. */
  counts: boolean;
  abortedAtMs?: number;
  abortCode?: string;
}

export type Outcome = { readonly result: number | undefined } | { readonly reason: string };

const hasEnded = (job: ModelJob): boolean => job.endedAtMs !== undefined;
const holdsPlace = (job: ModelJob): boolean =>
  job.state === "waiting" ||
  (job.state === "delayed" && job.startedAtMs !== undefined && job.key !== undefined && !job.givesWay);

/** Only a write that adds its job has `after`. */
export type JobWrite = { readonly id?: string | undefined; readonly after?: JobOptions["after"] };

/**
 * The order in which a transaction or `addMany` applies its writes: always the first one that waits for no other. A write waits for the earlier
 * ones to its own job and to the jobs in its `after`, and for the first that adds such a job. Undefined for a cycle.
 */
export function inSentOrder<T extends JobWrite>(writes: readonly T[]): T[] | undefined {
  const waitsFor = (write: T, other: T): boolean => {
    const isEarlier = writes.indexOf(other) < writes.indexOf(write);
    if (other.id === write.id) return isEarlier && other.id !== undefined;
    const isFirstAdd = other === writes.find(({ id, after }) => id === other.id && after !== undefined);
    return (isEarlier || isFirstAdd) && (write.after ?? []).some(({ id }) => id === other.id);
  };
  const [left, ordered] = [[...writes], [] as T[]];
  while (left.length > 0) {
    const at = left.findIndex((write) => !left.some((other) => waitsFor(write, other)));
    if (at < 0) return undefined;
    ordered.push(...left.splice(at, 1));
  }
  return ordered;
}

export class QueueModel {
  jobs: ModelJob[] = [];
  slots: Slot[] = [];
  isPaused = false;
  /** The calls of `run`. */
  readonly runs: { readonly id: string; outcome?: Outcome }[] = [];
  readonly #starts: { readonly key: string | undefined; readonly atMs: number; readonly tick: number }[] = [];
  /** For each key whose first job can start, the tick since which that has been so. */
  #readySince = new Map<string, number>();
  readonly #parked = new Set<string>();
  #tick = 0;

  constructor(
    readonly settings: Settings,
    public nowMs: number,
  ) {}

  get hasRate(): boolean {
    return (this.settings.limit.rate ?? this.settings.limitPerKey.rate) !== undefined;
  }

  get(id: string): ModelJob | undefined {
    return this.jobs.find((job) => job.id === id);
  }

  inState(state: JobState): ModelJob[] {
    const jobs = this.jobs.filter((job) => job.state === state).sort((a, b) => a.tick - b.tick);
    if (state === "delayed") return jobs.sort((a, b) => a.wakeAtMs - b.wakeAtMs);
    return jobs.some(hasEnded) ? jobs.reverse() : jobs;
  }

  add(id: string, value: number, options: JobOptions): boolean {
    const at = options.delayMs ? new Date(this.nowMs + options.delayMs) : options.at;
    const known = this.get(id);
    if (known === undefined || hasEnded(known)) {
      this.#enter(id, value, { ...options, at });
      return true;
    }
    if (options.replace && known.state === "running") known.replacement = [value, { ...options, at }];
    else if (options.replace) this.#replace(known, value, { ...options, at });
    return false;
  }

  cancel(id: string): boolean {
    const job = this.get(id);
    if (job === undefined || hasEnded(job)) return false;
    for (const slot of this.slots) if (slot.job === job && slot.counts) this.abort(slot, "job-failed");
    const [value, options] = job.replacement ?? [];
    job.replacement = undefined;
    this.#end(job, "cancelled", { reason: "cancelled" });
    if (options === undefined) return true;
    const dueAtMs = Math.min(Number(options.at ?? this.nowMs), this.nowMs);
    Object.assign(job, { value, key: options.key, priority: options.priority ?? 0, dueAtMs, progress: undefined });
    return true;
  }

  retry(id: string): boolean {
    const job = this.get(id);
    if (job?.state === "delayed") {
      if (job.startedAtMs === undefined) job.dueAtMs = Math.min(job.dueAtMs, this.nowMs);
      this.#makeDue(job);
    } else if (job?.state === "failed" || job?.state === "cancelled") {
      const after = job.after.map((one) => ({ queue: "", id: one }));
      const at = new Date(job.startedAtMs === undefined ? Math.min(job.dueAtMs, this.nowMs) : job.dueAtMs);
      this.#enter(id, job.value, { key: job.key, priority: job.priority, after, at }).progress = job.progress;
      for (const { awaits, keeps, failed } of this.inState("blocked"))
        if (failed.includes(id) && keeps.includes(id) && !awaits.includes(id)) awaits.push(id);
    } else return false;
    return true;
  }

  delete(id: string): boolean {
    const existed = this.get(id) !== undefined;
    this.cancel(id);
    this.jobs = this.jobs.filter((job) => job.id !== id);
    for (const job of this.jobs) job.keeps = job.keeps.filter((one) => one !== id);
    return existed;
  }

  clear(state: JobState | undefined): number {
    const jobs = state === undefined ? this.jobs : this.inState(state);
    return jobs.filter(({ id }) => this.delete(id)).length;
  }

  pause(isPaused: boolean): boolean {
    const was = this.isPaused;
    this.isPaused = isPaused;
    return was !== isPaused;
  }

  dueIn(ms: number): ModelJob[] {
    return this.inState("delayed").filter((job) => job.wakeAtMs <= this.nowMs + ms);
  }

  advance(ms: number): void {
    this.nowMs += ms;
    for (const job of this.dueIn(0)) this.#makeDue(job);
  }

  dropExpired(spares: (id: string) => boolean): void {
    const { keepDoneMs, keepFailedMs } = this.settings;
    this.jobs = this.jobs.filter(
      ({ id, state, endedAtMs = Number.POSITIVE_INFINITY }) =>
        endedAtMs + (state === "failed" ? keepFailedMs : keepDoneMs) > this.nowMs ||
        spares(id) ||
        this.jobs.some((other) => other.keeps.includes(id)),
    );
  }

  /** The jobs that the limits allow to start now. */
  startable(): ModelJob[] {
    const ready = this.jobs.filter((job) => job.state === "waiting" && this.#keyAllows(job));
    const since = ({ key }: ModelJob) => [key as string, this.#readySince.get(key as string) ?? ++this.#tick] as const;
    this.#readySince = new Map(ready.filter(({ key }) => key !== undefined).map(since));
    return !this.isPaused && this.#allows(this.settings.limit, () => true) ? ready : [];
  }

  /** The jobs of which one must start next. There can be several, because the docs do not say exactly when it is a key's turn. */
  next(): ModelJob[] {
    const startable = this.startable();
    const priority = Math.min(...startable.map((job) => job.priority));
    const tied = startable.filter((job) => job.priority === priority);
    const [plain] = tied.filter(({ key }) => key === undefined).sort((a, b) => a.tick - b.tick);
    const plainTick = plain?.tick ?? Number.POSITIVE_INFINITY;
    const keyed = tied.filter(({ key, tick, retryTick = tick }) => key !== undefined && retryTick < plainTick);
    // A key that has waited for a job without a key lines up again, once its priority is the best.
    for (const job of tied) if (job.key !== undefined && !keyed.includes(job)) this.#parked.add(job.key);
    for (const { key } of keyed)
      if (this.#parked.delete(key as string)) this.#readySince.set(key as string, ++this.#tick);
    if (keyed.length === 0) return plain === undefined ? [] : [plain];
    const latestTurn = ({ key }: ModelJob) => this.#readySince.get(key as string) as number;
    const earliestTurn = ({ key }: ModelJob) => this.#starts.findLast((start) => start.key === key)?.tick ?? 0;
    return keyed.filter((job) => keyed.every((other) => latestTurn(other) >= earliestTurn(job)));
  }

  /** @param hasRace - it is not known which jobs became due before this start */
  start(job: ModelJob, hasRace: boolean): Slot {
    Object.assign(job, { state: "running", attempts: job.attempts + 1, startedAtMs: this.nowMs });
    this.#starts.push({ key: job.key, atMs: this.nowMs, tick: hasRace ? 0 : ++this.#tick });
    if (job.key !== undefined) this.#readySince.delete(job.key);
    const slot = { job, key: job.key, counts: true };
    this.slots.push(slot);
    return slot;
  }

  succeed(slot: Slot, result: number): void {
    if (this.#decides(slot)) this.#end(slot.job, "done", { result });
  }

  fail(slot: Slot, reason: string, isFinal = false): void {
    const { job } = slot;
    if (!this.#decides(slot)) return;
    job.reason = reason;
    if (isFinal || job.attempts >= this.settings.attempts) this.#end(job, "failed", { reason });
    else this.#putBack(job, this.settings.backoffMs);
  }

  /** @param delayMs - undefined if the job is handed back */
  postpone(slot: Slot, delayMs: number | undefined): void {
    if (!this.#decides(slot)) return;
    slot.job.attempts--;
    this.#putBack(slot.job, delayMs);
  }

  abort(slot: Slot, code: string): void {
    slot.counts = false;
    slot.abortCode ??= code;
    slot.abortedAtMs ??= this.nowMs;
  }

  release(slot: Slot): void {
    this.slots = this.slots.filter((one) => one !== slot);
  }

  #decides(slot: Slot): boolean {
    const { counts } = slot;
    slot.counts = false;
    return counts;
  }

  #keyAllows(job: ModelJob): boolean {
    const isAhead = (other: ModelJob) => other.key === job.key && holdsPlace(other) && other.tick < job.tick;
    const limit = { running: 1, ...this.settings.limitPerKey };
    return job.key === undefined || (!this.jobs.some(isAhead) && this.#allows(limit, ({ key }) => key === job.key));
  }

  #allows({ running, rate }: Limit, counts: (one: { key: string | undefined }) => boolean): boolean {
    if (running !== undefined && this.slots.filter(counts).length >= running) return false;
    return !rate || this.#starts.filter((one) => counts(one) && one.atMs > this.nowMs - rate.perMs).length < rate.count;
  }

  #fresh(value: number, { key, priority = 0, at }: JobOptions) {
    const times = { addedAtMs: this.nowMs, dueAtMs: Number(at ?? this.nowMs), wakeAtMs: 0 };
    const none = { progress: undefined, reason: undefined, result: undefined, replacement: undefined };
    return { value, key, priority, attempts: 0, ...times, ...none, startedAtMs: undefined, endedAtMs: undefined };
  }

  #enter(id: string, value: number, options: JobOptions): ModelJob {
    const after = options.after?.map((name) => name.id) ?? [];
    const keeps = after.filter((one) => this.get(one) !== undefined);
    const awaits = keeps.filter((one) => !hasEnded(this.get(one) as ModelJob));
    const failed = keeps.filter((one) => one !== id && !awaits.includes(one) && this.get(one)?.state !== "done");
    const job: ModelJob = {
      id,
      state: "waiting",
      tick: 0,
      after,
      keeps,
      awaits,
      failed,
      ...this.#fresh(value, options),
    };
    this.jobs = [...this.jobs.filter((other) => other.id !== id), job];
    this.#place(job);
    return job;
  }

  /** A job that is already in line stays there, unless it gets a delay or a different key. */
  #replace(job: ModelJob, value: number, options: JobOptions): void {
    const [tick, keepsPlace] = [job.tick, holdsPlace(job) && job.key === options.key];
    this.#place(Object.assign(job, this.#fresh(value, options)));
    if (keepsPlace && job.state === "waiting") job.tick = tick;
  }

  /** A delay always ends by a timer, even if it has passed while the job was blocked. */
  #place(job: ModelJob): void {
    job.state = job.awaits.length > 0 ? "blocked" : job.dueAtMs > job.addedAtMs ? "delayed" : "waiting";
    job.wakeAtMs = job.dueAtMs;
    job.retryTick = undefined;
    job.tick = ++this.#tick;
    this.#noteKeys();
  }

  #makeDue(job: ModelJob): void {
    if (holdsPlace(job)) job.retryTick = ++this.#tick;
    else Object.assign(job, { tick: ++this.#tick, retryTick: undefined });
    job.state = "waiting";
  }

  #putBack(job: ModelJob, delayMs: number | undefined): void {
    if (job.replacement !== undefined) return this.#replace(job, ...job.replacement);
    Object.assign(job, { state: delayMs ? "delayed" : "waiting", wakeAtMs: this.nowMs + (delayMs ?? 0) });
    job.givesWay = (this.settings.limitPerKey.running ?? 1) > 1;
    if (delayMs !== 0) return;
    if (job.key === undefined || job.givesWay) Object.assign(job, { tick: ++this.#tick, retryTick: undefined });
    else job.retryTick = ++this.#tick;
  }

  #end(job: ModelJob, state: JobState, outcome: Outcome): void {
    const keeps = state === "failed" ? job.keeps.filter((id) => this.get(id)?.state === "done") : [];
    Object.assign(job, { state, endedAtMs: this.nowMs, tick: ++this.#tick, keeps, awaits: [] }, outcome);
    this.#noteKeys();
    for (const run of this.runs) if (run.id === job.id) run.outcome ??= outcome;
    for (const child of this.inState("blocked")) {
      if (state !== "done" && child.awaits.includes(job.id)) child.failed.push(job.id);
      if (state === "done" && child.keeps.includes(job.id)) child.failed = child.failed.filter((id) => id !== job.id);
      child.awaits = child.awaits.filter((id) => id !== job.id);
      if (child.awaits.length === 0) this.#place(child);
    }
    if (job.replacement !== undefined) this.#enter(job.id, ...job.replacement);
  }

  /** A key loses its turn even if it has no job to start for only a moment. */
  #noteKeys(): void {
    for (const key of this.#readySince.keys()) {
      const canStart = (job: ModelJob) => job.key === key && job.state === "waiting" && this.#keyAllows(job);
      if (!this.jobs.some(canStart)) this.#readySince.delete(key);
    }
  }
}
