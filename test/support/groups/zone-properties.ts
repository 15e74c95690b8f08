// Runs the whole `VoterManager` on random healthy groups, so that swaps meet the rules that add and remove voters.
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { memberId, peerOf } from "../../../src/groups/log/member-id.ts";
import type { GroupView } from "../../../src/groups/voters/group-view.ts";
import { SWAP_AFTER_TICKS } from "../../../src/groups/voters/vote-swapper.ts";
import { VoterManager } from "../../../src/groups/voters/voter-manager.ts";
import { criticalZone, zonesInEffect } from "../../../src/groups/voters/zone-rule.ts";
import type { MemberId } from "../../../src/raft/index.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import fc from "../property.ts";
import { SEEDS } from "../seeds.ts";
import { peer, statusOf, store } from "./kit.ts";

const INCARNATION = store("incarnation") as unknown as IncarnationId;
const TIMING = { heartbeatTicks: 6, promoteAfterTicks: 4, removeDeadAfterTicks: 600 };
export const FLOOR = 3;
export const IDS = [..."012345678"].map((name) => memberId(peer(name), store(name)));

interface Traits {
  readonly zone: string | undefined;
  readonly formation: "allowed" | "never" | number;
  readonly isVolatile: boolean;
  readonly neverLeads: boolean;
  /** `require.vote` rejects the member. */
  readonly isUnfit: boolean;
}
type Member = Traits & { readonly id: MemberId; readonly rank: number };

interface Group {
  readonly members: readonly Member[];
  readonly voters: readonly Member[];
  readonly maxVoters: number;
}

const PLAIN: Traits = { zone: undefined, formation: "allowed", isVolatile: false, neverLeads: false, isUnfit: false };
const zone = fc.constantFrom("a", "a", "b", "b", "c", "d");
const rarely = fc.nat(5).map((number) => number === 5);
const anyTraits = fc.record({
  zone,
  formation: fc.oneof(fc.constantFrom("allowed" as const, "never" as const), fc.nat(6)),
  isVolatile: rarely,
  neverLeads: rarely,
  isUnfit: rarely,
});

/** Members join in their order, and any of them vote at first. */
function groupsOf(traits: fc.Arbitrary<Partial<Traits>>, common: (rank: number) => Partial<Traits> = () => ({})) {
  return fc
    .tuple(fc.array(traits, { minLength: 4, maxLength: 9, size: "max" }), fc.constantFrom(3, 5))
    .chain(([all, maxVoters]) => {
      const members = all.map((one, rank) => ({ ...PLAIN, ...one, ...common(rank), id: IDS[rank] as MemberId, rank }));
      const voters = fc.shuffledSubarray(members, { minLength: 3, maxLength: Math.min(maxVoters, members.length) });
      return voters.map((some): Group => ({ members, voters: some, maxVoters }));
    })
    .filter(({ voters }) => voters.some(mayLead));
}

const mayLead = ({ neverLeads, isUnfit }: Member): boolean => !neverLeads && !isUnfit;
const ordinalOf = ({ formation }: Member) => (typeof formation === "number" ? formation : undefined);
const isFirstPod = (member: Member): boolean => (ordinalOf(member) ?? FLOOR) < FLOOR;
const neverForms = (member: Member): boolean => member.formation !== "allowed" && !isFirstPod(member);
const idsOf = (members: readonly Member[]): MemberId[] => members.map(({ id }) => id).sort();
const sum = (members: readonly Member[], of: (member: Member) => number | boolean): number =>
  members.reduce((total, member) => total + Number(of(member)), 0);
const sharing = (voters: readonly Member[], member: Member): number => sum(voters, (one) => one.zone === member.zone);
const largestZone = (voters: readonly Member[]): number => Math.max(...voters.map((one) => sharing(voters, one)));
const compare = (a: readonly number[], b: readonly number[]): number =>
  a.map((number, at) => number - (b[at] as number)).find((difference) => difference !== 0) ?? 0;

/** Lower is better. */
function costOf(voters: readonly Member[]): readonly number[] {
  return [
    sum(voters, neverForms),
    sum(voters, (one) => !isFirstPod(one)),
    sum(voters, (one) => sharing(voters, one)),
    sum(voters, (one) => ordinalOf(one) ?? 100),
    sum(voters, ({ rank }) => rank),
  ];
}

function viewOf({ members, voters, maxVoters }: Group, leader: Member): GroupView {
  const byId = (id: MemberId): Member => members.find((one) => one.id === id) as Member;
  const byPeer = (id: string): Member => members.find((one) => peerOf(one.id) === id) as Member;
  const [isVolatile, never] = [(id: MemberId) => byId(id).isVolatile, () => false];
  const followers = voters.filter((one) => one !== leader);
  const others = members
    .filter((one) => one !== leader)
    .map((one) => {
      const role = voters.includes(one) ? "voter" : "non-voter";
      const status = { storeId: store(`${one.rank}`), incarnation: INCARNATION, neverForms: neverForms(one) };
      return { peer: peerOf(one.id), status: statusOf({ ...status, role, neverLeads: one.neverLeads, index: 1 }) };
    });
  return {
    ...{ self: leader.id, voters: idsOf(voters), others, incarnation: INCARNATION, commit: 1, maxVoters, floor: FLOOR },
    ...{ isLeaving: false, neverLeads: false, isDiscovered: () => true },
    progress: followers.map(({ id }) => {
      return { member: id, state: "replicate", match: 1, next: 2, inflightBytes: 0, silentTicks: 0, ackedRound: 0 };
    }),
    history: { isVolatile, neverForms: (id) => neverForms(byId(id)), isClosing: never, isCloseDue: never },
    isPromotable: (id) => !byPeer(id).isUnfit,
    roles: { refuses: (role, id) => role === "vote" && byPeer(id).isUnfit },
    rankOf: (id) => byPeer(id).rank,
    ordinalOf: (id) => ordinalOf(byId(id)),
    zoneOf: zonesInEffect(new Map(members.map((one) => [one.id, one.zone]))),
    claims: new Map(members.map((one) => [one.id, { ...one, neverForms: neverForms(one), isWilling: mayLead(one) }])),
  };
}

/**
 * Applies each change and leadership transfer until none is due.
 *
 * @returns the voters at rest, and those before and after each swap
 */
function settle(group: Group, leader = group.voters.find(mayLead) as Member) {
  const swaps: { before: readonly Member[]; after: readonly Member[]; newcomer: Member; displaced: Member }[] = [];
  const byId = (id: MemberId): Member => group.members.find((one) => one.id === id) as Member;
  let { voters } = group;
  let manager = new VoterManager(TIMING, new Map());
  for (let step = 0; step < 100; step++) {
    const change = manager.tick(SWAP_AFTER_TICKS, viewOf({ ...group, voters }, leader));
    const [nextLeader] = manager.swapper.nextLeaders;
    if (change === undefined && nextLeader === undefined) {
      // A surplus vote is removed only after several steps. A leader that kept expecting a change would never
      // hibernate.
      if (manager.swapper.isExpected) continue;
      return { voters, swaps, steps: step };
    }
    if (change === undefined) {
      [leader, manager] = [byId(nextLeader as MemberId), new VoterManager(TIMING, new Map())];
      continue;
    }
    if (change.type === "add" && change.displaced !== undefined) {
      const [newcomer, displaced] = [byId(change.member), byId(change.displaced)];
      const after = [...voters.filter((one) => one !== displaced), newcomer];
      swaps.push({ before: voters, after, newcomer, displaced });
    } else if (manager.swapper.isInFlight) {
      deepEqual(change.voters, idsOf(swaps.at(-1)?.after ?? []), "a different rule interrupted a swap");
    }
    manager.swapper.onChanged(change);
    voters = change.voters.map(byId);
  }
  throw new Error("the votes do not come to rest");
}

function subsetsOf(members: readonly Member[], size: number): Member[][] {
  if (size === 0) return [[]];
  return members.flatMap((one, at) => subsetsOf(members.slice(at + 1), size - 1).map((rest) => [one, ...rest]));
}

/** Tests each property on `runs` groups per seed. The first must see more than `swapsAbove` swaps. */
export function describeZoneProperties({ runs, swapsAbove }: { runs: number; swapsAbove: number }): void {
  const parameters = { numRuns: runs * SEEDS.length };
  describe("with zones", () => {
    it("every swap is a strict improvement, and the votes come to rest under any leader", () => {
      let swapCount = 0;
      const property = fc.property(groupsOf(anyTraits), (group) => {
        const { voters, swaps } = settle(group);
        for (const { before, after } of swaps) ok(compare(costOf(after), costOf(before)) < 0);
        // A new leader must guess why an even number of voters includes an unfit one.
        if (!voters.some(({ isUnfit }) => isUnfit))
          for (const leader of voters.filter(mayLead)) equal(settle({ ...group, voters }, leader).steps, 0);
        swapCount += swaps.length;
      });
      fc.assert(property, parameters);
      ok(swapCount > swapsAbove, `only ${swapCount} swaps`);
    });

    it("ordinals, disks, roles and `never` come first", () => {
      const leadMost = (voters: readonly Member[]): boolean => sum(voters, mayLead) * 2 > voters.length;
      const property = fc.property(groupsOf(anyTraits), (group) => {
        for (const { before, after, newcomer, displaced } of settle(group).swaps) {
          ok(isFirstPod(newcomer) || !isFirstPod(displaced));
          ok(!neverForms(newcomer) || neverForms(displaced));
          ok(!newcomer.isVolatile || displaced.isVolatile);
          ok(!newcomer.isUnfit);
          ok(leadMost(after) || !leadMost(before));
        }
      });
      fc.assert(property, parameters);
    });

    for (const [title, groups] of Object.entries({
      "on disk": groupsOf(fc.record({ zone })),
      "in memory": groupsOf(fc.record({ zone }), () => ({ isVolatile: true })),
      "with ordinals": groupsOf(fc.record({ zone }), (rank) => ({ formation: rank })),
      "with `never`": groupsOf(fc.record({ zone, formation: fc.constantFrom("allowed" as const, "never" as const) })),
    })) {
      it(`no other choice of as many voters has a smaller largest zone, ${title}`, () => {
        const riskOf = (voters: readonly Member[]) => [...costOf(voters).slice(0, 2), largestZone(voters)];
        const property = fc.property(groups, (group) => {
          const { voters } = settle(group);
          const [least] = subsetsOf(group.members, voters.length).map(riskOf).sort(compare);
          deepEqual(riskOf(voters), least);
        });
        fc.assert(property, parameters);
      });
    }

    it("members in three zones end up with no critical zone, unless all five vote", () => {
      const property = fc.property(groupsOf(fc.record({ zone })), (group) => {
        const { voters } = settle(group);
        const zones = new Map(group.members.map((one) => [one.id, one.zone]));
        if (voters.length < 5) equal(criticalZone(zones, idsOf(voters)), undefined);
      });
      fc.assert(property, parameters);
    });

    it("one member without a zone leaves the votes to those that joined first", () => {
      const groups = groupsOf(fc.record({ zone }), (rank) => (rank === 3 ? { zone: undefined } : {}));
      const property = fc.property(groups, (group) => {
        const { voters } = settle(group);
        deepEqual(idsOf(voters), idsOf(group.members.slice(0, voters.length)));
      });
      fc.assert(property, parameters);
    });
  });
}
