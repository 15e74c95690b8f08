import { ENTRY_COMMANDS, ENTRY_GENESIS, type MonitorSource, timeOf } from "../groups/index.ts";
import type { Entry, MemberId, Term } from "../raft/index.ts";
import type { IncarnationId } from "../storage/index.ts";

/**
 * The largest drift of a simulated clock from real time, in parts per million. Two clocks then differ by less than a
 * tenth, which is the margin that leases allow for.
 */
export const DRIFT_PPM_MAX = 45_000;
const MILLION = 1_000_000;
/** Times are whole milliseconds, rounded down on both sides. */
const ROUNDING_MS = 2;

/** The group's time in an entry, and the real time when it was seen. */
interface TimeSample {
  readonly timeMs: number;
  readonly atUs: number;
}

/** An entry with commands, and when a member appended it to its log. */
interface Held extends TimeSample {
  readonly key: string;
}

interface MemberTime {
  ledTerm: Term | undefined;
  /** The last commands that the member appended since it started. */
  held: Held | undefined;
}

/** The moment at which a leader wrote the time into an entry. */
interface Stamping extends TimeSample {
  readonly leader: string;
  /** The commands that the leader had appended last. */
  readonly previous: Held | undefined;
  /** A jump to the wall clock accounts for this time. */
  readonly followsJump: boolean;
}

/**
 * Checks the group's time, which leaders write into the log:
 *
 * - The time never goes back from one entry to the next.
 * - The time runs no faster than a clock with the largest drift, counted from the genesis and from one committed entry
 *   to the next. With the wall clock, it may also count from a jump.
 * - The time does not stand still between leaders: a new leader adds what passed since it received its predecessor's
 *   last entry.
 */
export class TimeInvariants {
  readonly #nowUs: () => number;
  readonly #fail: (message: string) => never;
  /** The time in each incarnation's first entry. All members count from there. */
  readonly #genesis = new Map<IncarnationId, TimeSample>();
  /** The jump that went furthest ahead in each incarnation. */
  readonly #jumps = new Map<IncarnationId, TimeSample>();
  readonly #latest = new Map<
    IncarnationId,
    { index: number; timeMs: number; key: string; stamping: Stamping | undefined }
  >();
  /** Entries that no member has applied yet. */
  readonly #stampings = new Map<string, Stamping>();
  readonly #members = new Map<MemberId, MemberTime>();

  /** @param nowUs - returns real time, which no member can read */
  constructor(nowUs: () => number, fail: (message: string) => never) {
    this.#nowUs = nowUs;
    this.#fail = fail;
  }

  /**
   * A member starts or restarts. It does not know how much time passed while it was down.
   *
   * @param entries - its log
   */
  onStart({ member, incarnation }: MonitorSource, entries: readonly Entry[]): void {
    this.#members.set(member, { ledTerm: undefined, held: undefined });
    const [first] = entries;
    if (incarnation === undefined || first?.kind !== ENTRY_GENESIS || this.#genesis.has(incarnation)) return;
    this.#genesis.set(incarnation, { timeMs: timeOf(first), atUs: this.#nowUs() });
  }

  onLeader({ member }: MonitorSource, term: Term): void {
    this.#stateOfMember(member).ledTerm = term;
  }

  onClockJump({ incarnation }: MonitorSource, timeMs: number): void {
    if (incarnation === undefined) return;
    const [known, now] = [this.#jumps.get(incarnation), { timeMs, atUs: this.#nowUs() }];
    if (known === undefined || excessMs(known, now) > 0) this.#jumps.set(incarnation, now);
  }

  /** @param name - the member's name, for the message */
  onAppend(name: string, { member, incarnation }: MonitorSource, entries: readonly Entry[]): void {
    const own = this.#stateOfMember(member);
    for (const entry of entries) {
      if (entry.kind !== ENTRY_COMMANDS || incarnation === undefined) continue;
      const now = { timeMs: timeOf(entry), atUs: this.#nowUs(), key: keyOf(incarnation, entry) };
      const previous = own.held;
      own.held = now;
      if (entry.term !== own.ledTerm || this.#stampings.has(now.key)) continue;
      const jump = this.#jumps.get(incarnation);
      const followsJump = jump !== undefined && excessMs(jump, now) <= ROUNDING_MS;
      const stamping = { ...now, leader: name, previous, followsJump };
      this.#stampings.set(now.key, stamping);
      const genesis = this.#genesis.get(incarnation);
      if (genesis !== undefined) this.#checkNotTooFast(name, genesis, stamping);
    }
  }

  /** @param name - the member's name, for the message */
  onApply(name: string, { incarnation }: MonitorSource, entry: Entry): void {
    if (entry.kind !== ENTRY_COMMANDS || incarnation === undefined) return;
    const latest = this.#latest.get(incarnation);
    if (latest !== undefined && entry.index <= latest.index) return;
    const timeMs = timeOf(entry);
    const key = keyOf(incarnation, entry);
    const stamping = this.#stampings.get(key);
    this.#stampings.delete(key);
    this.#latest.set(incarnation, { index: entry.index, timeMs, key, stamping });
    if (latest === undefined) return;
    if (timeMs < latest.timeMs)
      this.#fail(`the time went back by ${latest.timeMs - timeMs} ms at entry ${entry.index}, as ${name} applied it`);
    if (stamping === undefined) return;
    if (latest.stamping !== undefined) this.#checkNotTooFast(stamping.leader, latest.stamping, stamping);
    if (stamping.previous?.key === latest.key) this.#checkNotTooSlow(stamping.leader, stamping.previous, stamping);
  }

  #checkNotTooFast(name: string, from: TimeSample, now: Stamping): void {
    const gainedMs = now.timeMs - from.timeMs;
    if (excessMs(from, now) > ROUNDING_MS && !now.followsJump)
      this.#fail(`${name} advanced the time by ${gainedMs} ms while ${passedMs(from, now)} ms passed`);
  }

  #checkNotTooSlow(name: string, from: TimeSample, now: TimeSample): void {
    const leastMs = (passedMs(from, now) * (MILLION - DRIFT_PPM_MAX)) / MILLION - ROUNDING_MS;
    const gainedMs = now.timeMs - from.timeMs;
    if (gainedMs < leastMs)
      this.#fail(`${name} advanced the time by ${gainedMs} ms while ${passedMs(from, now)} ms passed since its start`);
  }

  #stateOfMember(member: MemberId): MemberTime {
    let known = this.#members.get(member);
    if (known === undefined) this.#members.set(member, (known = { ledTerm: undefined, held: undefined }));
    return known;
  }
}

function passedMs(from: TimeSample, to: TimeSample): number {
  return (to.atUs - from.atUs) / 1_000;
}

/** How much more the time has gained than the fastest clock would have. */
function excessMs(from: TimeSample, to: TimeSample): number {
  return to.timeMs - from.timeMs - (passedMs(from, to) * (MILLION + DRIFT_PPM_MAX)) / MILLION;
}

function keyOf(incarnation: IncarnationId, { index, term }: Entry): string {
  return `${incarnation}/${index}/${term}`;
}
