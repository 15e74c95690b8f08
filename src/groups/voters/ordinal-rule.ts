import type { MemberId } from "../../raft/index.ts";
import { FLOOR_MIN } from "./voter-change-rule.ts";

/**
 * A StatefulSet's *first pods* have an ordinal below the floor, so they are the ones that it starts at its minimum. The
 * others are *later pods*.
 */
export interface OrdinalView {
  readonly floor: number;
  /**
   * Undefined for a member without one.
   */
  ordinalOf(member: MemberId): number | undefined;
}

export function isFirstPod(view: OrdinalView, member: MemberId): boolean {
  return (view.ordinalOf(member) ?? view.floor) < view.floor;
}

export function isLaterPod(view: OrdinalView, member: MemberId): boolean {
  return (view.ordinalOf(member) ?? -1) >= view.floor;
}

/** How many more members that are not later pods it takes to fill the floor. Negative if there are more than enough. */
export function shortfallOf(view: OrdinalView, members: readonly MemberId[]): number {
  return view.floor - members.filter((member) => !isLaterPod(view, member)).length;
}

/**
 * The closing first pods that keep their votes, so that the fleet can return from zero. Later pods cannot stand in for
 * them, because they may be about to close too, and would not return. With a floor below three, all hand over, because
 * every restart would be an outage otherwise.
 *
 * @param closing - the first pods on disk that vote, and are closing or have closed
 * @param staying - the members on disk that may vote, and stay
 */
export function podsKeepingVotes(
  view: OrdinalView,
  closing: readonly MemberId[],
  staying: readonly MemberId[],
): readonly MemberId[] {
  if (view.floor < FLOOR_MIN) return [];
  const ordinalOf = (pod: MemberId): number => view.ordinalOf(pod) as number;
  // A pod whose ordinal another StatefulSet provides is the first to hand over.
  const hasTwin = (pod: MemberId): boolean => staying.some((member) => view.ordinalOf(member) === ordinalOf(pod));
  return closing
    .toSorted((a, b) => Number(hasTwin(a)) - Number(hasTwin(b)) || ordinalOf(a) - ordinalOf(b))
    .slice(0, Math.max(0, shortfallOf(view, staying)));
}
