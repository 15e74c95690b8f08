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
function backAgain(before: Support | undefined): CommandCompatibility {
  const memberVersions = new MemberVersions(() => 0);
  if (before !== undefined) memberVersions.record(BOB, before);
  const connection = { peer: BOB, status: { canVote: true, role: "voter" }, machine: undefined } as MemberConnection;
  const connections = {
    memberVersions,
    all: [connection],
    get: (of: string) => (of === BOB ? connection : undefined),
  } as unknown as MemberConnections;
  const voters = [ADA, BOB].map((one) => memberId(one, store("any")));
  const raftNode = { voters, duties: { agreed: { ...OLD, commands: [] } } } as unknown as RaftNode;
  return new CommandCompatibility({
    own: NEW,
    selfId: ADA,
    connections: () => connections,
    raftNode: () => raftNode,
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
