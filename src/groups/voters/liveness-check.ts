import type { MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MembershipChange } from "./voter-change-rule.ts";

/** A live member answers within this time. */
const ANSWER_TICKS = 1_000 / TICK_MS;

/**
 * Moving the votes of a fleet takes up to eight changes. They share one poll for that many times as long as it took, so
 * that slow hosts finish in time.
 */
const SHARED = { factor: 8, atMostMs: 3_000 } as const;

/** `asked`: some answers are still missing. */
export type Answer = "there" | "asked" | "silent";

interface Call {
  readonly change: MembershipChange;
  readonly request: number;
  readonly startMs: number;
  readonly asked: Set<MemberId>;
  readonly answered: Set<MemberId>;
  ticks: number;
  /** Set once enough members have answered for the first change. */
  tookMs?: number;
}

/**
 * Checks, before the voters change, that enough of the new set are alive. Earlier answers prove nothing, because a
 * connection to a host that lost power looks open for seconds. If a dead member became a voter, the group might never
 * commit again, not even its removal. The probe is a strong read, which only a leader confirms.
 */
export class LivenessCheck {
  readonly #self: MemberId;
  readonly #connectionOf: (member: MemberId) => MemberConnection | undefined;
  readonly #nowMs: () => number;
  #call: Call | undefined;
  #requests = 0;
  #unanswered: readonly MemberId[] = [];

  constructor(self: MemberId, connectionOf: (member: MemberId) => MemberConnection | undefined, nowMs: () => number) {
    this.#self = self;
    this.#connectionOf = connectionOf;
    this.#nowMs = nowMs;
  }

  /** The members that did not answer the last poll that timed out. */
  get unanswered(): readonly MemberId[] {
    return this.#unanswered;
  }

  /**
   * Probes the members for a change. Called on each tick while the change is due.
   *
   * @param count - the ticks since the last call
   * @param learners - an urgent change also probes them, for the changes that follow it
   * @returns `silent` if the newcomer of the change did not answer
   */
  ask(count: number, change: MembershipChange, learners: readonly MemberId[] = []): Answer {
    const call = this.#call;
    if (call === undefined || !this.#covers(call, change)) return this.#startCheck(change, learners);
    const { voters, newcomer } = change;
    const isNewcomerThere = newcomer === undefined || call.answered.has(newcomer);
    const there = voters.filter((voter) => voter === this.#self || call.answered.has(voter));
    if (isNewcomerThere && there.length >= neededOf(change)) {
      call.ticks = 0;
      call.tookMs ??= this.#nowMs() - call.startMs;
      if (change.isUrgent !== true) this.#call = undefined;
      return "there";
    }
    call.ticks += count;
    if (call.ticks < ANSWER_TICKS) return "asked";
    this.#call = undefined;
    this.#unanswered = [...call.asked].filter((member) => member !== this.#self && !call.answered.has(member));
    return isNewcomerThere ? "asked" : "silent";
  }

  onAnswer(connection: MemberConnection, request: number): void {
    if (request === this.#call?.request) this.#call.answered.add(connection.member);
  }

  #covers(call: Call, change: MembershipChange): boolean {
    if (call.change.isUrgent !== true) return isSame(call.change, change);
    const sharedMs = Math.min(SHARED.atMostMs, SHARED.factor * (call.tookMs ?? SHARED.atMostMs));
    const isRecent = this.#nowMs() - call.startMs < sharedMs;
    return change.isUrgent === true && isRecent && change.voters.every((voter) => call.asked.has(voter));
  }

  #startCheck(change: MembershipChange, learners: readonly MemberId[]): Answer {
    const request = ++this.#requests;
    const newcomers = change.newcomer === undefined ? [] : [change.newcomer];
    const asked = new Set([...change.voters, ...newcomers, ...(change.isUrgent === true ? learners : [])]);
    this.#call = { change, request, startMs: this.#nowMs(), asked, answered: new Set(), ticks: 0 };
    for (const member of asked) if (member !== this.#self) this.#connectionOf(member)?.send({ type: "read", request });
    return "asked";
  }
}

/**
 * The number of voters that must answer. A fourth voter needs all four: only one of four may be dead, so a dead one has
 * to go first. A swap needs all as well, because nothing is lost if it waits.
 */
function neededOf({ type, member, voters, isUrgent, displaced }: MembershipChange): number {
  if (displaced !== undefined && (type === "add" || member === displaced)) return voters.length;
  const majority = Math.floor(voters.length / 2) + 1;
  return type === "add" && isUrgent !== true && voters.length % 2 === 0 ? voters.length : majority;
}

function isSame(one: MembershipChange, other: MembershipChange): boolean {
  return one.type === other.type && one.member === other.member && one.newcomer === other.newcomer;
}
