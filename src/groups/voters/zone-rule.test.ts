import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { describeZoneProperties, FLOOR, IDS } from "../../../test/support/groups/zone-properties.ts";
import type { MemberId } from "../../raft/index.ts";
import { criticalZone, possibleVoters } from "./zone-rule.ts";

describeZoneProperties({ runs: 100, swapsAbove: 20 });

it("a learner without a disk is a possible voter only in an in-memory group", () => {
  const [voters, learners] = [IDS.slice(0, 3), IDS.slice(3, 5)];
  const possible = (volatile: readonly MemberId[]) =>
    possibleVoters({ voters, floor: FLOOR, volatile: new Set(volatile) }, learners);
  deepEqual([possible(IDS.slice(4)), possible(IDS)], [IDS.slice(0, 4), IDS.slice(0, 5)]);
});

it("a zone is critical if it has half of the votes, and the possible voters are in three zones", () => {
  /** Each letter is the zone of a member, and a dash is a member without one. */
  const critical = (voters: string, learners = "") => {
    const zones = [...voters, ...learners].map((name, at) => [IDS[at], name === "-" ? undefined : name]);
    return criticalZone(new Map(zones as [MemberId, string][]), IDS.slice(0, voters.length))?.zone;
  };
  deepEqual([critical("aaabc"), critical("abbc"), critical("aab", "c"), critical("ab-cc")], [..."abac"]);
  deepEqual([critical("aabbc"), critical("abc"), critical("aaabb"), critical("aab", "-")], Array(4).fill(undefined));
});
