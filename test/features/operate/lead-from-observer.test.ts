import { deepEqual, equal, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import type { PeerDirectory } from "../../../src/discovery/index.ts";
import { ConditionWaits, Scope, VirtualWorld } from "../../../src/env/index.ts";
import type { JoinedMember, KnownVoters } from "../../../src/groups/index.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import { LeaveProtocol } from "../../../src/groups/member/leave-protocol.ts";
import type { MemberConnection } from "../../../src/groups/peers/member-connection.ts";
import type { MemberConnections } from "../../../src/groups/peers/member-connections.ts";
import type { RaftNode } from "../../../src/groups/raft-node/raft-node.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import { lead } from "../../../src/operate/transfer-leadership.ts";
import { NO_ROLES, peer, statusOf, store } from "../../support/groups/kit.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const memberOf = (name: string) => memberId(peer(name), store(name));
const never = new AbortController().signal;

/** Asks dan, who has no vote, to have ada hand over. ada does so at once. @returns the new leader */
async function leadFrom(
  { isObserver, connected }: { readonly isObserver: boolean; readonly connected: readonly string[] },
  to?: string,
): Promise<PeerId | undefined> {
  const world = new VirtualWorld({ seed: FIRST_SEED });
  const raftNode = { leader: peer("ada"), voters: ["ada", "bob", "cyd"].map(memberOf) };
  const send = ({ to: next = peer("bob") }: { readonly to?: PeerId }): void => {
    raftNode.leader = next;
    conditions.notify();
  };
  const status = statusOf({ role: "voter" });
  const connections = new Map(connected.map((name) => [peer(name), { member: memberOf(name), status, send }]));
  const conditions = new ConditionWaits("the group");
  const network = {
    directory: { selfId: peer("dan"), get: (id: PeerId) => names.get(id) } as unknown as PeerDirectory,
    knownVoters: { get: () => undefined } as unknown as KnownVoters,
  };
  const names = new Map(["ada", "bob", "cyd"].map((name) => [peer(name), { name, addresses: [] }]));
  return world.run(async () => {
    const leaveProtocol = new LeaveProtocol({
      roles: NO_ROLES,
      scope: new Scope(world.env("dan"), () => {}),
      connections: {
        get: (id: PeerId) => connections.get(id) as MemberConnection | undefined,
        connectToLeader: () => {},
      } as unknown as MemberConnections,
      conditions,
      selfId: peer("dan"),
      isObserver,
      isDurable: true,
      member: { raftNode: raftNode as unknown as RaftNode, state: "online" },
      store: { state: "running" },
      onChange: () => {},
    });
    const member = {
      raftNode,
      connections,
      leaveProtocol,
      health: { resemblanceTo: () => undefined },
      status: () => statusOf({ canVote: !isObserver }),
      get leader() {
        return raftNode.leader;
      },
    };
    const joined = { name: "orders", member } as unknown as JoinedMember;
    return (await lead(network, joined, to, { timeoutMs: 0, signal: never })).leader?.id;
  });
}

describe("a leadership transfer that an operator asks for", () => {
  it("may go to a voter that an observer has no connection with", async () => {
    const observer = { isObserver: true, connected: ["ada"] };
    equal(await leadFrom(observer, "cyd"), peer("cyd"));
    equal(await leadFrom(observer), peer("bob"));
  });

  it("is refused at once if a member that connects to all others misses the voter", async () => {
    const learner = { isObserver: false, connected: ["ada"] };
    await rejects(leadFrom(learner, "cyd"), { code: "refused", message: "cyd does not answer, so it cannot lead" });
    await rejects(leadFrom(learner), { code: "refused" });
  });

  it("says so if the leader could not be asked", async () => {
    await rejects(leadFrom({ isObserver: true, connected: ["bob"] }, "bob"), ({ message, outcome }) => {
      deepEqual([message, outcome], ["this member could not connect to the leader (group-offline)", "not-applied"]);
      return true;
    });
  });
});
