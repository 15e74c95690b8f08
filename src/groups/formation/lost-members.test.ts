import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, statusOf, store } from "../../../test/support/groups/kit.ts";
import type { MemberId } from "../../raft/index.ts";
import { DialError, isProofOfEnd } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import { memberId } from "../log/member-id.ts";
import { LOST_REPORTED_MAX } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { LostMembers } from "./lost-members.ts";

function connectionOf(name: string, at = name, isVolatile = true): MemberConnection {
  const status = statusOf({ storeId: store(at), isVolatile });
  return { peer: peer(name), member: memberId(peer(name), store(at)), status } as MemberConnection;
}

const refused = new DialError("unreachable", "refused", Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
const silent = new DialError("unreachable", "no answer in time");
const taken = new DialError("wrong-peer", "somebody else");
const goodbye = { by: "peer", code: CLOSE.gracefulShutdown, reason: "left" } as const;

describe("an in-memory member", () => {
  function memory() {
    const told: (readonly MemberId[])[] = [];
    return { told, lost: new LostMembers((members) => told.push(members)) };
  }

  it("is lost after a graceful close, a refused connection, a different peer at its address, or a new store", () => {
    const ends: readonly ((lost: LostMembers) => void)[] = [
      (lost) => lost.onDisconnected(connectionOf("ada"), goodbye),
      (lost) => lost.recordAttempt(peer("ada"), refused),
      (lost) => lost.recordAttempt(peer("ada"), taken),
      (lost) => lost.onStatus(connectionOf("ada", "another store")),
    ];
    for (const end of ends) {
      const { lost, told } = memory();
      lost.onStatus(connectionOf("ada"));
      equal(lost.has(connectionOf("ada").member), false);
      end(lost);
      end(lost);
      deepEqual(told, [[connectionOf("ada").member]]);
    }
  });

  it("is not lost after a timeout or a broken link, and a member with a disk is never lost", () => {
    const { lost } = memory();
    lost.onStatus(connectionOf("ada"));
    lost.recordAttempt(peer("ada"), silent);
    lost.onDisconnected(connectionOf("ada"), { ...goodbye, by: "none", code: CLOSE.unexpectedClose });
    lost.onStatus(connectionOf("bob", "bob", false));
    lost.onDisconnected(connectionOf("bob"), goodbye);
    lost.recordAttempt(peer("bob"), refused);
    deepEqual(lost.all, []);
  });

  it("whose address leads to this node has exited only if another member reports that too", () => {
    const { lost } = memory();
    const own = new DialError("self", "this is ourselves");
    lost.recordAttempt(peer("ada"), own);
    equal(lost.hasExited(peer("ada")), false);
    lost.record([connectionOf("ada").member]);
    // It may have restarted with the same key.
    lost.recordAttempt(peer("ada"), silent);
    lost.recordAttempt(peer("ada"), new DialError("self", "", new AggregateError([own, silent])));
    equal(lost.hasExited(peer("ada")), false);
    lost.recordAttempt(peer("ada"), own);
    equal(lost.hasExited(peer("ada")), true);
  });

  it("with several addresses is lost only if each of them proves its exit", () => {
    const all = (...errors: readonly Error[]) => new DialError("wrong-peer", "", new AggregateError(errors));
    equal(isProofOfEnd(all(refused, taken)), true);
    equal(isProofOfEnd(all(taken, silent)), false);
    // If a peer uses the same port as this node, its loopback address leads back to this node.
    const own = new DialError("self", "this is ourselves");
    equal(isProofOfEnd(all(own, refused)), true);
    equal(isProofOfEnd(all(own, own)), false);
    equal(isProofOfEnd(new Error("refused by its code")), false);
  });

  it("is no longer lost once it reconnects", () => {
    const { lost } = memory();
    lost.onStatus(connectionOf("ada"));
    lost.recordAttempt(peer("ada"), refused);
    lost.onStatus(connectionOf("ada"));
    deepEqual(lost.all, []);
  });

  it("is forgotten, oldest first, when too many are lost", () => {
    const { lost } = memory();
    const many = Array.from({ length: LOST_REPORTED_MAX + 1 }, (_, i) => connectionOf(`${i}`).member);
    lost.record(many);
    equal(lost.all.length, LOST_REPORTED_MAX);
    equal(lost.has(many[0] as MemberId), false);
  });
});
