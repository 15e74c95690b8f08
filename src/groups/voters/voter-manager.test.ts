import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, statusOf, store } from "../../../test/support/groups/kit.ts";
import type { MemberId, ProgressStatus } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { memberId, peerOf } from "../log/member-id.ts";
import { type MemberStatus, NO_STORE } from "../peers/member-status-codec.ts";
import type { GroupView } from "./group-view.ts";
import { VoterManager } from "./voter-manager.ts";

const INCARNATION = store("incarnation") as unknown as IncarnationId;
const TIMING = { heartbeatTicks: 6, promoteAfterTicks: 4, removeDeadAfterTicks: 20 };
const HISTORY = { isVolatile: () => false, neverForms: () => false, isClosing: () => false, isCloseDue: () => false };

const member = (name: string, at = name): MemberId => memberId(peer(name), store(at));
const [ada, bob, cyd] = [member("ada"), member("bob"), member("cyd")];

function seen(name: string, change: Partial<MemberStatus> = {}, at = name): GroupView["others"][number] {
  const status = statusOf({ storeId: store(at), incarnation: INCARNATION, role: "non-voter", index: 100, ...change });
  return { peer: peer(name), status };
}

function follower(of: MemberId, silentTicks = 0): ProgressStatus {
  return { member: of, state: "replicate", match: 100, next: 101, inflightBytes: 0, silentTicks, ackedRound: 0 };
}

function view(change: Partial<GroupView>): GroupView {
  return {
    self: ada,
    voters: [ada, bob, cyd].sort(),
    progress: [follower(bob), follower(cyd)],
    others: [seen("bob", { role: "voter" }), seen("cyd", { role: "voter" })],
    incarnation: INCARNATION,
    commit: 100,
    isLeaving: false,
    isPromotable: () => true,
    history: HISTORY,
    neverLeads: false,
    floor: 3,
    isDiscovered: () => true,
    rankOf: () => 0,
    ordinalOf: () => undefined,
    zoneOf: () => undefined,
    claims: new Map(),
    maxVoters: 5,
    ...change,
  };
}

/** Ticks until a change is due, and the change. */
function firstChange(
  voterManager: VoterManager,
  given: GroupView,
  ticksMax = 200,
): readonly [number, string] | undefined {
  for (let tick = 1; tick <= ticksMax; tick++) {
    const change = voterManager.tick(1, given);
    if (change !== undefined)
      return [tick, `${change.type} ${change.member === ada ? "ada" : change.member.slice(0, 6)}`];
  }
  return undefined;
}

const short = (id: MemberId): string => id.slice(0, 6);
const removalOf = (voter: MemberId) => ({ type: "remove", member: voter, newcomer: ada, voters: [] }) as const;
const dan = member("dan");
const eve = member("eve");

describe("a leader that manages its voters", () => {
  it("promotes learners that were reachable long enough, when two complete the next odd number", () => {
    const others = [...view({}).others, seen("dan"), seen("eve")];
    const [first] = [dan, eve].sort();
    deepEqual(firstChange(new VoterManager(TIMING, new Map()), view({ others })), [
      4,
      `add ${short(first as MemberId)}`,
    ]);
    equal(firstChange(new VoterManager(TIMING, new Map()), view({ others: others.slice(0, 3) })), undefined);
  });

  it("promotes a learner immediately after a voter left, unless it missed a liveness check", () => {
    for (const [isSilent, ticks] of [
      [false, 1],
      [true, 4],
    ] as const) {
      const voterManager = new VoterManager(TIMING, new Map());
      const staying = [seen("bob", { role: "voter" }), seen("dan")];
      voterManager.tick(1, view({ others: [...staying, seen("cyd", { role: "voter", isLeaving: true })] }));
      if (isSilent) voterManager.learners.onSilent(dan);
      voterManager.onRemoved(removalOf(cyd), HISTORY);
      const after = view({ voters: [ada, bob].sort(), progress: [follower(bob)], others: staying });
      deepEqual(firstChange(voterManager, after), [ticks, `add ${short(dan)}`]);
    }
  });

  it("prefers learners that may lead", () => {
    const [first, second] = ["dan", "eve"].sort((a, b) => (member(a) < member(b) ? -1 : 1)) as [string, string];
    const others = [...view({}).others, seen(first, { neverLeads: true }), seen(second)];
    deepEqual(firstChange(new VoterManager(TIMING, new Map()), view({ others })), [4, `add ${short(member(second))}`]);
  });

  it("passes over observers, laggards, members that leave, and those of another incarnation", () => {
    const unfit: readonly Partial<MemberStatus>[] = [
      { canVote: false },
      { isLeaving: true },
      { incarnation: store("another") as unknown as IncarnationId },
      { role: "free", incarnation: undefined },
    ];
    for (const change of unfit) {
      const others = [...view({}).others, seen("dan", change), seen("eve")];
      equal(firstChange(new VoterManager(TIMING, new Map()), view({ others })), undefined);
    }
    const far = view({ commit: 5_000, others: [...view({}).others, seen("dan"), seen("eve")] });
    equal(firstChange(new VoterManager(TIMING, new Map()), far), undefined);
  });

  it("a learner that reports once per second counts as caught up under load; one that never reports does not", () => {
    const voterManager = new VoterManager({ ...TIMING, promoteAfterTicks: 100 }, new Map());
    let [told, commit, changes] = [seen("dan"), 100, 0];
    const progress = [follower(bob), follower(cyd, 30)];
    const tick = (): void => {
      commit += 200;
      changes +=
        voterManager.tick(1, view({ commit, progress, others: [...view({}).others, told] })) === undefined ? 0 : 1;
    };
    for (let ticks = 1; ticks < 300; ticks++) {
      tick();
      if (ticks < 100) equal(changes, 0);
      if (ticks % 40 === 0) told = seen("dan", { index: commit });
    }
    ok(changes > 100, "it stayed ready");
    // The learner is stuck now.
    for (let ticks = 0; ticks < 150; ticks++) tick();
    changes = 0;
    tick();
    equal(changes, 0);
  });

  it("a learner that becomes unreachable restarts its wait; one that was removed before waits twice as long", () => {
    const with2 = view({ others: [...view({}).others, seen("dan"), seen("eve")] });
    const voterManager = new VoterManager(TIMING, new Map());
    for (let tick = 0; tick < 3; tick++) equal(voterManager.tick(1, with2), undefined);
    equal(voterManager.tick(1, view({})), undefined);
    equal(firstChange(voterManager, with2)?.[0], 4);

    const removals = new Map();
    new VoterManager(TIMING, removals).onRemoved(removalOf(dan), HISTORY);
    new VoterManager(TIMING, removals).onRemoved(removalOf(eve), HISTORY);
    equal(firstChange(new VoterManager(TIMING, removals), with2)?.[0], 8);
  });

  it("replaces a voter that is silent too long, once a learner is ready, and not before", () => {
    const progress = [follower(bob), follower(cyd, 30)];
    equal(firstChange(new VoterManager(TIMING, new Map()), view({ progress })), undefined);
    const others = [...view({}).others, seen("dan")];
    deepEqual(firstChange(new VoterManager(TIMING, new Map()), view({ progress, others })), [
      4,
      `remove ${short(cyd)}`,
    ]);
    const quiet = [follower(bob), follower(cyd, 19)];
    equal(firstChange(new VoterManager(TIMING, new Map()), view({ progress: quiet, others })), undefined);
  });

  it("removes a voter that lost its store before it adds the new store, so that no peer has two votes", () => {
    const others = [seen("bob", { role: "voter" }), seen("cyd", {}, "another")];
    const change = new VoterManager({ ...TIMING, promoteAfterTicks: 0 }, new Map()).tick(1, view({ others }));
    deepEqual([change?.type, change?.member], ["remove", cyd]);
    const voters = change?.voters ?? [];
    const next = new VoterManager({ ...TIMING, promoteAfterTicks: 0 }, new Map()).tick(
      1,
      view({ voters, progress: [follower(bob)], others }),
    );
    deepEqual([next?.type, next?.member], ["add", member("cyd", "another")]);
    equal(new Set(next?.voters.map(peerOf)).size, 3);
  });

  it("does not count a lost store towards the majority that is needed to remove an unresponsive voter", () => {
    // Members are checked in order of arrival.
    const [one, two] = ["bob", "cyd"].sort((a, b) => (member(a) < member(b) ? -1 : 1)) as [string, string];
    const others = [seen(one, { role: "voter" }), seen(two, { role: "non-voter" }, "another store")];
    const lost = follower(member(two), 1);
    const silent = follower(member(one), TIMING.removeDeadAfterTicks);
    equal(firstChange(new VoterManager(TIMING, new Map()), view({ others, progress: [silent, lost] })), undefined);
    const back = [follower(member(one)), lost];
    const change = firstChange(new VoterManager(TIMING, new Map()), view({ others, progress: back }));
    deepEqual(change, [4, `remove ${short(member(two))}`]);
  });

  it("does not treat a restarting voter as dead while its store is opening", () => {
    const others = [seen("bob", { role: "voter" }), seen("dan")];
    const isOpening = { storeId: NO_STORE, incarnation: undefined, role: "free" } as const;
    const given = view({ progress: [follower(bob), follower(cyd, 10)], others: [...others, seen("cyd", isOpening)] });
    equal(firstChange(new VoterManager(TIMING, new Map()), given), undefined);
  });

  it("immediately removes a voter that asks to leave", () => {
    const others = [seen("bob", { role: "voter", isLeaving: true }), seen("cyd", { role: "voter" })];
    deepEqual(firstChange(new VoterManager(TIMING, new Map()), view({ others })), [1, `remove ${short(bob)}`]);
  });

  it("a voter without a disk is dead one second after its link, one with a disk may come back", () => {
    const others = [seen("bob", { role: "voter" }), seen("dan")];
    const progress = [follower(bob), follower(cyd, 10)];
    const given = view({ progress, others, history: { ...HISTORY, isVolatile: (one) => one === cyd } });
    deepEqual(firstChange(new VoterManager(TIMING, new Map()), given), [1_000 / TICK_MS, `remove ${short(cyd)}`]);
    equal(firstChange(new VoterManager(TIMING, new Map()), view({ progress, others })), undefined);
  });
});

describe("a leader knows for whom a vote is vacant", () => {
  const isVacant = (name: string, given: Partial<GroupView>, ticks = 31): boolean | undefined => {
    const voterManager = new VoterManager(TIMING, new Map());
    for (let tick = 0; tick < ticks; tick++) voterManager.tick(1, view(given));
    return voterManager.vacancies.isVacantFor(peer(name));
  };
  const voters = view({}).others;

  it("for a newcomer while a voter is missing, leaves, or was removed", () => {
    const others = [...voters, seen("dan")];
    equal(isVacant("dan", { others }), false);
    equal(isVacant("dan", { others: others.slice(1) }), true);
    equal(isVacant("dan", { others, progress: [follower(bob), follower(cyd, 25)] }), true);
    equal(isVacant("dan", { others, isLeaving: true }), true);
    equal(isVacant("dan", { others, voters: [ada, bob].sort(), progress: [follower(bob)] }), true);
  });

  it("sends nothing to a new member that has not announced its state machine yet", () => {
    const isPromotable = (one: string): boolean | undefined => (one === peer("dan") ? undefined : true);
    const others = [...voters, seen("dan"), seen("eve")];
    const given = { others, isPromotable, voters: [ada, bob].sort(), progress: [follower(bob)] };
    equal(isVacant("dan", given), undefined);
    equal(isVacant("eve", given), true);
  });

  it("for all until a new leader had time to hear from each voter", () => {
    equal(isVacant("dan", { others: [...voters, seen("dan")] }, 4 * TIMING.heartbeatTicks), true);
  });

  it("for a newcomer until each voter has answered after it came", () => {
    const voterManager = new VoterManager(TIMING, new Map());
    for (let tick = 0; tick < 50; tick++) voterManager.tick(1, view({}));
    // Its machine lost its power a moment ago, and its link looks up.
    for (let silentTicks = 1; silentTicks < 50; silentTicks++) {
      voterManager.tick(
        1,
        view({ others: [...voters, seen("dan")], progress: [follower(bob), follower(cyd, silentTicks)] }),
      );
      ok(voterManager.vacancies.isVacantFor(peer("dan")), `${silentTicks} ticks after the loss`);
    }
  });

  it("at each tick, while a voter has never answered this leader", () => {
    for (let count = 1; count <= TIMING.heartbeatTicks; count++) {
      const voterManager = new VoterManager(TIMING, new Map());
      // Raft counts the ticks of a turn after the voter manager does.
      for (let silentTicks = 0; silentTicks < 100; silentTicks += count) {
        voterManager.tick(
          count,
          view({ others: [...voters, seen("dan")], progress: [follower(bob), follower(cyd, silentTicks)] }),
        );
        ok(
          voterManager.vacancies.isVacantFor(peer("dan")),
          `${silentTicks} ticks after the election, ${count} at a time`,
        );
      }
    }
  });

  it("for no voter, unless one more is about to come", () => {
    const others = [seen("bob", { role: "voter" }), seen("dan")];
    equal(isVacant("bob", { others }), false);
    const four = [ada, bob, cyd, dan].sort();
    const progress = [bob, cyd, dan].map((one) => follower(one));
    const five = [...voters, seen("dan", { role: "voter" }), seen("eve")];
    equal(isVacant("dan", { others: five, voters: four, progress }), true);
    equal(isVacant("dan", { others: five.slice(0, 3), voters: four, progress }), false);
  });

  it("for one that lost its vote while it was away, and does not know it yet", () => {
    const others = [seen("bob", { role: "voter" }), seen("cyd", { role: "voter" })];
    equal(isVacant("cyd", { others, voters: [ada, bob].sort(), progress: [follower(bob)] }), true);
  });

  it("for no observer, and for none that cannot take part", () => {
    const others = [seen("bob", { role: "voter" }), seen("dan"), seen("eve", { canVote: false })];
    equal(isVacant("eve", { others }), false);
    equal(isVacant("dan", { others, isPromotable: () => false }), false);
  });
});

describe("a leader removes a lost voter at an operator's request", () => {
  const timing = { ...TIMING, removeDeadAfterTicks: 400 };
  const onlyBob = [seen("bob", { role: "voter" })];
  const silent = (ticks: number, change: Partial<GroupView> = {}): GroupView =>
    view({ progress: [follower(bob), follower(cyd, ticks)], others: onlyBob, isDiscovered: () => false, ...change });

  /** A manager that has led for a while. */
  function leading(): VoterManager {
    const voterManager = new VoterManager(timing, new Map());
    firstChange(voterManager, view({}), 50);
    return voterManager;
  }

  const rows: readonly (readonly [title: string, given: GroupView, answer: string | undefined])[] = [
    ["one that no node finds", silent(25), "due"],
    ["none that just fell silent", silent(24), "heard-lately"],
    ["none that other nodes still find", silent(399, { isDiscovered: () => true }), "heard-lately"],
    ["one that is silent for long, though its node runs", silent(400, { isDiscovered: () => true }), "due"],
    ["none that answers", view({}), "answers"],
    [
      "none that answers while the other voter is dead",
      view({ progress: [follower(bob, 90), follower(cyd)] }),
      "needed",
    ],
    ["none that has no vote", view({ voters: [ada, bob].sort(), progress: [follower(bob)] }), undefined],
  ];
  for (const [title, given, answer] of rows) {
    it(title, () => {
      const voterManager = leading();
      equal(voterManager.writeOff(cyd, given)?.answer, answer);
      const change = voterManager.tick(1, given);
      deepEqual([change?.type, change?.member], answer === "due" ? ["remove", cyd] : [undefined, undefined]);
    });
  }

  it("never itself", () => {
    equal(leading().writeOff(ada, view({}))?.answer, "answers");
  });

  it("not before it had time to hear from each voter", () => {
    const voterManager = new VoterManager(timing, new Map());
    equal(voterManager.writeOff(cyd, view({}))?.answer, "heard-lately");
  });

  it("not after it has rejected the request, even if the voter counts as lost a moment later", () => {
    const voterManager = leading();
    const given = (ticks: number) => silent(ticks, { isDiscovered: () => ticks < 370 });
    equal(voterManager.writeOff(cyd, given(360))?.waitMs, 40 * TICK_MS);
    equal(voterManager.tick(10, given(370)), undefined);
    equal(voterManager.writeOff(cyd, given(370))?.answer, "due");
    equal(voterManager.tick(1, given(371))?.member, cyd);
  });

  it("not if the voter has returned, or the request has expired", () => {
    const voterManager = leading();
    voterManager.writeOff(cyd, silent(30));
    equal(voterManager.tick(1, view({})), undefined, "it answers");
    equal(voterManager.tick(2_000 / TICK_MS, silent(200)), undefined, "nobody asked for two seconds");
  });
});
