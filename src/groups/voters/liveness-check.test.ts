import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { peer, store } from "../../../test/support/groups/kit.ts";
import type { MemberId } from "../../raft/index.ts";
import { memberId } from "../log/member-id.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { LivenessCheck } from "./liveness-check.ts";
import type { MembershipChange } from "./voter-change-rule.ts";

const [ADA, BOB, CYD, DAN] = ["ada", "bob", "cyd", "dan"].map((name) => memberId(peer(name), store(name))) as [
  MemberId,
  MemberId,
  MemberId,
  MemberId,
];

/** Ada asks for this change, and these answer. */
function answerTo(change: MembershipChange, there: readonly MemberId[]): string {
  let request = 0;
  const connectionOf = (member: MemberId) => ({
    member,
    send: (frame: { request: number }) => (request = frame.request),
  });
  const call = new LivenessCheck(
    ADA,
    (member) => connectionOf(member) as unknown as MemberConnection,
    () => 0,
  );
  call.ask(1, change);
  for (const member of there) call.onAnswer({ member } as MemberConnection, request);
  return call.ask(1, change);
}

test("a fourth voter is added only if all voters respond, because an undetected crash would leave no fault tolerance", () => {
  const change = { type: "add", member: DAN, newcomer: DAN, voters: [ADA, BOB, CYD, DAN] } as const;
  deepEqual([answerTo(change, [CYD, DAN]), answerTo(change, [BOB, CYD, DAN])], ["asked", "there"]);
});

test("a third voter is added once a majority that includes it responds", () => {
  const change = { type: "add", member: CYD, newcomer: CYD, voters: [ADA, BOB, CYD] } as const;
  deepEqual([answerTo(change, [BOB]), answerTo(change, [CYD])], ["asked", "there"]);
});
