import type { MemberId } from "../../raft/index.ts";
import { addable, type DiskView } from "./voter-change-rule.ts";

/** With members in fewer zones, no placement of the votes survives the loss of each zone. */
const ZONES_MIN = 3;

/** The zone that each possible voter last reported. Undefined for one that has none. */
export type Zones = ReadonlyMap<MemberId, string | undefined>;

export interface ZoneView {
  /** Undefined for all members while a possible voter has no zone. See `zonesInEffect`. */
  zoneOf(member: MemberId): string | undefined;
}

/**
 * The voters, and the learners that could get a vote. That leaves out a script without a disk, which would otherwise
 * undo the spreading while it runs.
 */
export function possibleVoters(view: DiskView, learners: readonly MemberId[]): readonly MemberId[] {
  return [...view.voters, ...learners.filter((learner) => addable(view, [learner]).length > 0)];
}

/**
 * A member without a zone may be in any of them.
 */
export function zonesInEffect(zones: Zones): ZoneView["zoneOf"] {
  return [...zones.values()].includes(undefined) ? () => undefined : (member) => zones.get(member);
}

/** How many of these voters share the member's zone, apart from the member itself. */
export function neighborsOf(view: ZoneView, member: MemberId, voters: readonly MemberId[]): number {
  const zone = view.zoneOf(member);
  return zone === undefined ? 0 : voters.filter((voter) => voter !== member && view.zoneOf(voter) === zone).length;
}

/**
 * A zone without which the voters are no quorum, although the possible voters are in enough zones. A voter without a
 * zone counts in each.
 */
export function criticalZone(
  zones: Zones,
  voters: readonly MemberId[],
): { readonly zone: string; readonly votes: number } | undefined {
  const names = new Set([...zones.values()].filter((zone) => zone !== undefined));
  if (names.size < ZONES_MIN) return undefined;
  const known = voters.filter((voter) => zones.has(voter));
  return [...names]
    .sort()
    .map((zone) => ({ zone, votes: known.filter((voter) => (zones.get(voter) ?? zone) === zone).length }))
    .find(({ votes }) => votes * 2 >= voters.length);
}
