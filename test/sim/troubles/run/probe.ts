/** The kinds of steady work. `../README.md` describes them. */
export const LANES = [
  ...(["command", "backToBack", "busy", "query", "timer", "timerJob", "outcome", "whileLeader"] as const),
  ...(["map", "queueA", "queueB", "lockTake", "lockHeld", "lockHeld5s", "clientWrite", "clientLock"] as const),
  ...(["sqlWrite", "sqlRead", "rpc", "topic"] as const),
];

/** `trouble` has the calls that cause a trouble, such as those of an import. */
export type Lane = (typeof LANES)[number] | "trouble";

/** The work of a member that a trouble hits is kept apart, because it is expected to suffer. */
export type LaneName = Lane | `${Lane}@hit`;

export interface LaneResult {
  readonly done: number;
  readonly failed: number;
  readonly codes: readonly string[];
  /** The longest wait, whether it ended in success or failure. */
  readonly waitMs: number;
  readonly medianMs: number;
}

/** Times since the start of the trouble. */
export interface Span {
  readonly fromMs: number;
  toMs: number;
}

/** `down`: the member cannot serve during the trouble, so only its recovery is measured. */
export type Hit = "slowed" | "down";

interface Work {
  readonly lane: Lane;
  readonly members: readonly string[];
  readonly dueMs: number;
  /** The member that last started the job or the report of an outcome. */
  holder?: string;
}

/** Failures that are further apart than this belong to different spans. */
const FAILURE_GAP_MS = 15_000;

/** Records what the application sees: for each lane, the work that was done or failed, and how long it waited. */
export class Probe {
  readonly hits = new Map<string, Hit>();
  /** When calls kept failing, on any member. */
  readonly failing: Span[] = [];
  /** Work is recorded from `warm` on, and no new work starts while `draining`. */
  phase: "starting" | "warm" | "trouble" | "recovering" | "draining" = "starting";
  readonly nowMs: () => number;
  #troubleMs = 0;
  #recoveryMs: number | undefined;
  #ledMs = 0;
  readonly #lanes = new Map<LaneName, { readonly waits: number[]; readonly errors: string[] }>();
  readonly #open = new Map<string, Work>();
  readonly #seen = new Set<string>();

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  get sinceTroubleMs(): number {
    return Math.round(this.nowMs() - this.#troubleMs);
  }

  /** Topics may lose messages, so the run does not wait for those. */
  get isDrained(): boolean {
    return [...this.#open.values()].every(({ lane }) => lane === "topic");
  }

  startRecording(troubleInMs: number): void {
    this.phase = "warm";
    this.#troubleMs = this.nowMs() + troubleInMs;
  }

  startRecovery(): void {
    this.phase = "recovering";
    this.#recoveryMs = this.nowMs();
  }

  /** Expects `end` for this work, which is due in `inMs`. Only the first call counts, because each member applies each command. */
  expect(lane: Lane, id: string, members: readonly string[] = [], inMs = 0): void {
    const key = `${lane}/${id}`;
    if (this.phase === "starting" || this.#seen.has(key)) return;
    this.#seen.add(key);
    this.#open.set(key, { lane, members, dueMs: this.nowMs() + inMs });
  }

  end(lane: Lane, id: string, error?: string): void {
    const work = this.#open.get(`${lane}/${id}`);
    if (work === undefined) return;
    this.#open.delete(`${lane}/${id}`);
    this.record(lane, work.members, this.nowMs() - work.dueMs, error);
  }

  /** Ends expected work because its call was rejected. */
  fail(lane: Lane, id: string, error: unknown): void {
    if (!this.#open.has(`${lane}/${id}`)) return;
    this.end(lane, id, (error as { readonly code?: string }).code ?? String(error).slice(0, 60));
    const [last, atMs] = [this.failing.at(-1), this.sinceTroubleMs];
    if (last !== undefined && atMs - last.toMs <= FAILURE_GAP_MS) last.toMs = atMs;
    else this.failing.push({ fromMs: atMs, toMs: atMs });
  }

  record(lane: Lane, members: readonly string[], waitMs: number, error?: string): void {
    if (this.phase === "starting") return;
    const hits = members.flatMap((member) => this.hits.get(member) ?? []);
    let countedMs = waitMs;
    if (hits.includes("down")) {
      if (this.#recoveryMs === undefined) return;
      countedMs = Math.min(waitMs, this.nowMs() - this.#recoveryMs);
      // Whether an older call times out just before or after the recovery is chance.
      if (error !== undefined && error !== "never" && countedMs < waitMs) return;
    }
    const name: LaneName = hits.length > 0 ? `${lane}@hit` : lane;
    const results = this.#lanes.get(name) ?? { waits: [], errors: [] };
    this.#lanes.set(name, results);
    results.waits.push(Math.round(countedMs));
    if (error !== undefined) results.errors.push(error);
  }

  /** Records the time since any member last ran the leader's task. */
  recordLeading(error?: string): void {
    this.record("whileLeader", [], this.nowMs() - this.#ledMs, error);
    this.#ledMs = this.nowMs();
  }

  /** Drops the open work of a process that has ended, because its callers are gone. */
  forget(member: string): void {
    for (const [key, { members }] of this.#open) if (members.includes(member)) this.#open.delete(key);
  }

  /** A member that has crashed may hold the job or the report of any open outcome, which then waits for its lease. */
  chargeOutcomesTo(member: string): void {
    for (const [key, work] of this.#open)
      if (work.lane === "outcome") this.#open.set(key, { ...work, members: [member] });
  }

  holdOutcome(id: string, member: string): void {
    const work = this.#open.get(`outcome/${id}`);
    if (work !== undefined) work.holder = member;
  }

  /** A job or a report that a frozen member has started waits for that member, or for its lease. */
  chargeHeldOutcomesTo(member: string): void {
    for (const [key, work] of this.#open)
      if (work.holder === member) this.#open.set(key, { ...work, members: [member] });
  }

  /** Counts all open work as failed. */
  finish(): Partial<Record<LaneName, LaneResult>> {
    this.recordLeading();
    for (const { lane, members, dueMs } of this.#open.values())
      this.record(lane, members, lane === "topic" ? 0 : this.nowMs() - dueMs, "never");
    const results = [...this.#lanes].map(([name, { waits, errors }]): [LaneName, LaneResult] => {
      waits.sort((one, other) => one - other);
      const [waitMs = 0, medianMs = 0] = [waits.at(-1), waits[waits.length >> 1]];
      const codes = [...new Set(errors)];
      return [name, { done: waits.length - errors.length, failed: errors.length, codes, waitMs, medianMs }];
    });
    return Object.fromEntries(results);
  }
}
