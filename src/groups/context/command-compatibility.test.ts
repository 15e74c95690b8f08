import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, store } from "../../../test/support/groups/kit.ts";
import { memberId } from "../log/member-id.ts";
import type { Support } from "../log/version-agreement.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberConnections } from "../peers/member-connections.ts";
import { MemberVersions } from "../peers/member-versions.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import { CommandCompatibility } from "./command-compatibility.ts";

const OLD: Support = { format: 2, version: 1, commands: ["add"] };
const NEW: Support = { format: 2, version: 1, commands: ["add", "scale"] };
const [ADA, BOB] = [peer("ada"), peer("bob")];

/**
 * Ada's view of a group of two that has agreed on no command yet.
 *
 * @param before - what Bob said before it went away
 */
function backAgain(before: Support | undefined, { isAway = false, isCatchingUp = false } = {}): CommandCompatibility {
  const memberVersions = new MemberVersions(() => 0);
  if (before !== undefined) memberVersions.record(BOB, before);
  const connection = { peer: BOB, status: { canVote: true, role: "voter" }, machine: undefined } as MemberConnection;
  const connections = {
    memberVersions,
    all: isAway ? [] : [connection],
    get: (of: string) => (of === BOB && !isAway ? connection : undefined),
  } as unknown as MemberConnections;
  const voters = [ADA, BOB].map((one) => memberId(one, store("any")));
  const raftNode = { voters, duties: { agreed: { ...OLD, commands: [] } } } as unknown as RaftNode;
  return new CommandCompatibility({
    own: NEW,
    selfId: ADA,
    connections: () => connections,
    raftNode: () => raftNode,
    isCatchingUp: () => isCatchingUp,
    nowUs: () => 0,
  });
}

describe("a member that has reconnected but not yet announced its commands", () => {
  it("is not reported as lacking a command that it supported before, even when time runs out", () => {
    const compatibility = backAgain(NEW);
    for (const isLate of [false, true]) equal(compatibility.supportOf(["scale"], isLate), "waiting");
  });

  it("lacks a command that it lacked before, or that it never announced", () => {
    for (const before of [OLD, undefined]) deepEqual(backAgain(before).supportOf(["scale"], true), [BOB]);
  });
});

it("a member that is catching up rejects a command only on account of a connected member", () => {
  for (const before of [OLD, undefined]) {
    const supportIf = (isAway: boolean, isCatchingUp: boolean) =>
      backAgain(before, { isAway, isCatchingUp }).supportOf(["scale"], true);
    deepEqual([supportIf(true, true), supportIf(true, false), supportIf(false, true)], ["waiting", [BOB], [BOB]]);
  }
});
