import type { MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { findSwap, type Swap, type SwapView } from "./vote-swap-rule.ts";
import { isHeardByMajority, type MembershipChange, type MembershipView } from "./voter-change-rule.ts";

/**
 * A learner takes a live voter's vote only after it has been caught up this long, so that a process that crashes on
 * startup does not.
 */
export const SWAP_AFTER_TICKS = 2_000 / TICK_MS;
/**
 * A swap is undone if the new voters are not all healthy within this time. A failed leadership transfer is repeated
 * after as long.
 */
const TIMEOUT_TICKS = 5_000 / TICK_MS;
/** A surplus vote is removed only after this time, because a fifth voter that is restarting usually returns sooner. */
const SURPLUS_AFTER_TICKS = 30_000 / TICK_MS;

export interface SwapperView extends MembershipView, SwapView {
  /** The learners that have caught up. */
  readonly learners: readonly MemberId[];
  /** The `learners` that have waited long enough. */
  readonly claimants: readonly MemberId[];
  /** The voters that answered just now and have nearly the whole log, the leader included. */
  readonly healthy: ReadonlySet<MemberId>;
}

/**
 * Moves votes to the members with the best claim (`findSwap`), during one term of leadership. It adds the newcomer
 * before it removes the displaced voter, and takes each step only while all voters that remain are healthy, so the
 * group never tolerates fewer failures than before.
 */
export class VoteSwapper {
  #inFlight: { readonly added: MembershipChange; ticks: number } | undefined;
  #isExpected = false;
  #nextLeaders: readonly MemberId[] = [];
  #transferWaitTicks = 0;
  #surplusTicks = 0;

  /** The group has one voter more on purpose. */
  get isInFlight(): boolean {
    return this.#inFlight !== undefined;
  }

  /** A swap is in flight, or will be due with time alone. */
  get isExpected(): boolean {
    return this.#isExpected || this.isInFlight;
  }

  /**
   * The voters to which the leader should transfer leadership now, best first, because its own vote is the next to
   * move.
   */
  get nextLeaders(): readonly MemberId[] {
    return this.#nextLeaders;
  }

  /**
   * Counts ticks.
   *
   * @param isOtherDue - a different change of the voters is due, which comes first
   * @returns the step that is due
   */
  tick(count: number, view: SwapperView, isOtherDue: boolean): MembershipChange | undefined {
    const { voters, healthy, learners, claimants } = view;
    this.#nextLeaders = [];
    this.#transferWaitTicks -= count;
    const expected = learners.length > 0 || voters.length === 4 ? findSwap(view, learners) : undefined;
    this.#isExpected = expected !== undefined;
    this.#surplusTicks = expected !== undefined && expected.newcomer === undefined ? this.#surplusTicks + count : 0;
    if (this.#inFlight !== undefined) this.#inFlight.ticks += count;
    if (isOtherDue || !isCalm(view)) return undefined;
    if (this.#inFlight !== undefined) return secondStep(view, this.#inFlight.added, this.#inFlight.ticks);
    const swap = this.#isExpected && voters.every((one) => healthy.has(one)) ? findSwap(view, claimants) : undefined;
    if (swap === undefined) return undefined;
    if (swap.newcomer === undefined && this.#surplusTicks < SURPLUS_AFTER_TICKS) return undefined;
    if (swap.displaced !== view.self) return firstStep(voters, swap);
    if (this.#transferWaitTicks <= 0) this.#nextLeaders = swap.nextLeaders;
    return undefined;
  }

  /** Any change of the voters ends the swap in flight. */
  onChanged(change: MembershipChange): void {
    this.#inFlight = change.type === "add" && change.displaced !== undefined ? { added: change, ticks: 0 } : undefined;
  }

  onTransferStarted(): void {
    this.#transferWaitTicks = TIMEOUT_TICKS;
  }
}

/** Closes, departures, replacements and restores have their own rules, which a swap must not disturb. */
function isCalm({ closes, leaving, dead, succession, votersNeeded }: MembershipView): boolean {
  return (
    closes === undefined && votersNeeded === undefined && leaving.size + dead.size + (succession?.unfit.size ?? 0) === 0
  );
}

function firstStep(voters: readonly MemberId[], { newcomer, displaced }: Swap): MembershipChange {
  return newcomer === undefined
    ? { type: "remove", member: displaced, newcomer, voters: voters.filter((one) => one !== displaced), displaced }
    : { type: "add", member: newcomer, newcomer, voters: [...voters, newcomer].sort(), displaced };
}

function secondStep(
  { voters, healthy, heard }: SwapperView,
  added: MembershipChange,
  ticks: number,
): MembershipChange | undefined {
  const { member: newcomer, displaced } = added;
  if (displaced === undefined || !voters.includes(newcomer)) return undefined;
  const isLate = ticks >= TIMEOUT_TICKS;
  const member = isLate ? newcomer : displaced;
  const after = voters.filter((voter) => voter !== member);
  if (isLate ? !isHeardByMajority(after, heard) : !after.every((voter) => healthy.has(voter))) return undefined;
  // The undone newcomer counts as replaced, so its next attempt waits twice as long.
  return { type: "remove", member, newcomer: isLate ? displaced : undefined, voters: after, displaced };
}
