import type { MemberId, ProgressStatus } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { RemovalAnswer } from "../peers/frame-codecs.ts";
import { NO_STORE } from "../peers/member-status-codec.ts";
import { type GroupView, memberOf } from "./group-view.ts";

/** A voter whose last answer is at most this old counts as responsive. */
const HEARD_HEARTBEATS = 2;
/** Replaces `HEARD_HEARTBEATS` while a voter is closing. See `heard`. */
const BUSY_HEARTBEATS = 8;
/** A voter is missing after this many unanswered heartbeats. */
const MISSED_HEARTBEATS = 4;
/**
 * A voter without a disk is dead after being disconnected this long. Its process has either exited or will come back as
 * a new member.
 */
const GONE_TICKS = 1_000 / TICK_MS;

export interface VoterLivenessTiming {
  readonly heartbeatTicks: number;
  /** How long a voter must be unresponsive before it counts as dead. */
  readonly removeDeadAfterTicks: number;
}

/**
 * Classifies the voters of one term by how long they have been unresponsive: `heard` voters count towards a quorum in a
 * change of the voters, `missing` ones open a slot for a learner, and `dead` ones may lose their vote.
 */
export class VoterLiveness {
  readonly #timing: VoterLivenessTiming;
  /** Ticks since each voter without a disk lost its connection. */
  readonly #goneTicks = new Map<MemberId, number>();
  #ticks = 0;

  constructor(timing: VoterLivenessTiming) {
    this.#timing = timing;
  }

  tick(count: number, { progress, others, history }: GroupView): void {
    this.#ticks += count;
    const gone = progress
      .map(({ member }) => member)
      .filter((member) => history.isVolatile(member) && !others.some(({ peer }) => peer === peerOf(member)));
    for (const member of [...this.#goneTicks.keys()]) if (!gone.includes(member)) this.#goneTicks.delete(member);
    for (const member of gone) this.#goneTicks.set(member, (this.#goneTicks.get(member) ?? 0) + count);
  }

  /**
   * The other voters that answered within the last few heartbeats. A closing voter has little time to pass on its vote,
   * and cannot wait until no voter is busy. So during a close, an older answer also counts, provided that its voter is
   * still connected.
   */
  heard({ voters, progress, others, history }: GroupView): readonly MemberId[] {
    const isAnyClosing =
      others.some(({ status }) => status.isClosing === true) && voters.some((one) => history.isClosing(one));
    const isHeard = ({ member, silentTicks }: ProgressStatus): boolean => {
      if (!isAnyClosing) return silentTicks <= HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
      return (
        silentTicks <= BUSY_HEARTBEATS * this.#timing.heartbeatTicks && others.some((seen) => memberOf(seen) === member)
      );
    };
    return progress.filter(isHeard).map(({ member }) => member);
  }

  /**
   * The voters that are unresponsive, disconnected, leaving or closing. A new leader does not know yet which voters
   * answer, so it returns all of them until `MISSED_HEARTBEATS` have passed. It waits one heartbeat more, because Raft
   * adds the current ticks to `silentTicks` only after this call.
   */
  missing({ self, voters, progress, others, history }: GroupView, leaving: ReadonlySet<MemberId>): readonly MemberId[] {
    const { heartbeatTicks } = this.#timing;
    const ticksMax = MISSED_HEARTBEATS * heartbeatTicks;
    if (this.#ticks <= ticksMax + heartbeatTicks) return voters;
    const isThere = ({ member, silentTicks }: ProgressStatus): boolean =>
      silentTicks <= ticksMax && others.some((seen) => memberOf(seen) === member);
    const there = [self, ...progress.filter(isThere).map(({ member }) => member)];
    return voters.filter((voter) => !there.includes(voter) || leaving.has(voter) || history.isClosing(voter));
  }

  /**
   * The voters that cannot come back with the same store, or that have been unresponsive for `removeDeadAfterTicks`.
   */
  dead({ progress, others, roles }: GroupView): MemberId[] {
    return progress
      .filter(({ member, silentTicks }) => {
        const now = others.find(({ peer }) => peer === peerOf(member));
        // A peer does not report its store until the store is open.
        const isReported = now !== undefined && now.status.storeId !== NO_STORE;
        const hasAnotherStore = isReported && memberOf(now) !== member;
        const isGone = (this.#goneTicks.get(member) ?? 0) >= GONE_TICKS;
        // A voter that is no longer admitted as a member has lost its connection and cannot reconnect.
        if (roles?.refuses("member", peerOf(member)) === true) return true;
        return hasAnotherStore || isGone || silentTicks >= this.#timing.removeDeadAfterTicks;
      })
      .map(({ member }) => member);
  }

  /**
   * Answers an operator's request to remove a voter. A voter whose connection has only just broken must keep its vote,
   * so the removal is `due` only if the voter is `dead`, or if it is unresponsive and discovery no longer lists its
   * node.
   *
   * @returns the answer, and for `heard-lately` the time until the voter counts as dead
   */
  removalAnswerFor(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } {
    const { heartbeatTicks, removeDeadAfterTicks } = this.#timing;
    if (this.dead(view).includes(voter)) return { answer: "due", waitMs: 0 };
    // To a new leader, all voters look alive until each has had time to answer.
    const isNew = this.#ticks <= (HEARD_HEARTBEATS + 1) * heartbeatTicks;
    if (!isNew && this.#isResponsive(voter, view)) {
      const others = view.voters.filter((other) => other !== voter);
      const isMajority = others.filter((other) => this.#isResponsive(other, view)).length * 2 > others.length;
      return { answer: isMajority ? "answers" : "needed", waitMs: 0 };
    }
    const silentTicks = view.progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isMissing = silentTicks > MISSED_HEARTBEATS * heartbeatTicks && !view.isDiscovered(peerOf(voter));
    const waitMs = (removeDeadAfterTicks - silentTicks) * TICK_MS;
    return isMissing ? { answer: "due", waitMs: 0 } : { answer: "heard-lately", waitMs };
  }

  /** True if the voter is connected, and answered just now. */
  #isResponsive(voter: MemberId, { self, progress, others }: GroupView): boolean {
    if (voter === self) return true;
    const silentTicks = progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isConnected = others.some((seen) => memberOf(seen) === voter);
    return isConnected && silentTicks <= HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
  }
}
