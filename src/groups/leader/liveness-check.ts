import type { MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import type { Bond } from "../peers/bond.ts";
import type { MembershipChange } from "./voter-change-rule.ts";

/** A live member answers within this time. */
const ANSWER_TICKS = 1_000 / TICK_MS;

/** `asked`: some answers are still missing. */
export type Answer = "there" | "asked" | "silent";

interface Call {
  readonly change: MembershipChange;
  readonly request: number;
  readonly answered: Set<MemberId>;
  ticks: number;
}

/**
 * Checks, before the voters change, that enough of the new set are alive. Earlier answers prove nothing, because a connection to a host that lost power looks
 * open for seconds. If a dead member became a voter, the group might never commit again, not even its removal.
 * The probe is a strong read, which only a leader confirms. Version 0.1.0 members answer it too.
 */
export class LivenessCheck {
  readonly #self: MemberId;
  readonly #bondOf: (member: MemberId) => Bond | undefined;
  #call: Call | undefined;
  #requests = 0;

  constructor(self: MemberId, bondOf: (member: MemberId) => Bond | undefined) {
    this.#self = self;
    this.#bondOf = bondOf;
  }

  /**
   * Probes the members for a change. Called on each tick while the change is due.
   *
   * @param count - the ticks since the last call
   * @returns `silent` if the newcomer of the change did not answer
   */
  ask(count: number, change: MembershipChange): Answer {
    const call = this.#call;
    if (call === undefined || !isSame(call.change, change)) return this.#startCheck(change);
    const { voters, newcomer } = change;
    const isNewcomerThere = newcomer === undefined || call.answered.has(newcomer);
    const there = voters.filter((voter) => voter === this.#self || call.answered.has(voter));
    if (isNewcomerThere && there.length >= neededOf(change)) {
      this.#call = undefined;
      return "there";
    }
    call.ticks += count;
    if (call.ticks < ANSWER_TICKS) return "asked";
    this.#call = undefined;
    return isNewcomerThere ? "asked" : "silent";
  }

  onAnswer(bond: Bond, request: number): void {
    if (request === this.#call?.request) this.#call.answered.add(bond.member);
  }

  #startCheck(change: MembershipChange): Answer {
    const request = ++this.#requests;
    this.#call = { change, request, answered: new Set(), ticks: 0 };
    const asked = new Set([...change.voters, ...(change.newcomer === undefined ? [] : [change.newcomer])]);
    for (const member of asked) if (member !== this.#self) this.#bondOf(member)?.send({ type: "read", request });
    return "asked";
  }
}

/**
 * The number of voters that must answer. A fourth voter needs all four: only one of four may be dead, so a dead one has to go first.
 */
function neededOf({ type, voters, isUrgent }: MembershipChange): number {
  const majority = Math.floor(voters.length / 2) + 1;
  return type === "add" && isUrgent !== true && voters.length % 2 === 0 ? voters.length : majority;
}

function isSame(one: MembershipChange, other: MembershipChange): boolean {
  return one.type === other.type && one.member === other.member && one.newcomer === other.newcomer;
}
