import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { incarnation, NO_ROLES, peer, statusOf } from "../../../test/support/groups/kit.ts";
import { ConditionWaits, Scope, VirtualWorld } from "../../env/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberConnections } from "../peers/member-connections.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import { LeaveProtocol } from "./leave-protocol.ts";

const OURS = incarnation("ours");

/** A leader of that term, over a connection. */
function leading(name: string, term: number): MemberConnection {
  const status = statusOf({ incarnation: OURS, role: "voter", isOpen: true, leader: peer(name), term });
  return { peer: peer(name), status } as MemberConnection;
}

describe("a non-voter that leaves", () => {
  it("trusts only the leader with the highest term, not a deposed one", async () => {
    const world = new VirtualWorld({ seed: 1 });
    const [deposed, leader] = [leading("ada", 3), leading("bob", 4)];
    let hasLeft = false;
    await world.run(async () => {
      const env = world.env("cyd");
      const raftNode = { role: "non-voter", incarnation: OURS, leader: peer("bob"), voters: [] } as unknown as RaftNode;
      const conditions = new ConditionWaits("the group");
      const leaveProtocol = new LeaveProtocol({
        roles: NO_ROLES,
        scope: new Scope(env, () => {}),
        connections: { all: [deposed, leader] } as unknown as MemberConnections,
        conditions,
        selfId: peer("cyd"),
        isObserver: false,
        isDurable: true,
        member: { raftNode, state: "online" },
        store: { state: "running" },
        onChange: () => {},
      });
      const left = leaveProtocol.leave(1_000).then(() => {
        hasLeft = true;
      });
      const pause = (): Promise<void> => new Promise((resolve) => env.after(10, resolve));
      const release = (...[by, from]: Parameters<LeaveProtocol["onReleased"]>): void => {
        leaveProtocol.onReleased(by, from);
        // The member does this after each such frame.
        conditions.notify();
      };
      release(deposed, OURS);
      await pause();
      equal(hasLeft, false);
      release(leader, incarnation("another"));
      await pause();
      equal(hasLeft, false);
      release(leader, OURS);
      await left;
    });
    equal(hasLeft, true);
  });
});
