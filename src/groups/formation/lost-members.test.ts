import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, statusOf, store } from "../../../test/support/groups/kit.ts";
import type { MemberId } from "../../raft/index.ts";
import { DialError, isProofOfEnd } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import { memberId } from "../log/member-id.ts";
import type { Bond } from "../peers/bond.ts";
import { LOST_REPORTED_MAX } from "../peers/frames.ts";
import { LostMembers } from "./lost-members.ts";

function bondOf(name: string, at = name, isVolatile = true): Bond {
  const status = statusOf({ storeId: store(at), isVolatile });
  return { peer: peer(name), member: memberId(peer(name), store(at)), status } as Bond;
}

const refused = new DialError("unreachable", "refused", Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
const silent = new DialError("unreachable", "no answer in time");
const taken = new DialError("wrong-peer", "somebody else");
const goodbye = { by: "peer", code: CLOSE.gracefulShutdown, reason: "left" } as const;

describe("members that kept their store in memory are lost with their process", () => {
  function memory() {
    const told: (readonly MemberId[])[] = [];
    return { told, lost: new LostMembers((members) => told.push(members)) };
  }

  it("after a goodbye, a refused connection, another peer at the address, or another store", () => {
    const ends: readonly ((lost: LostMembers) => void)[] = [
      (lost) => lost.recordClosed(bondOf("ada"), goodbye),
      (lost) => lost.recordAttempt(peer("ada"), refused),
      (lost) => lost.recordAttempt(peer("ada"), taken),
      (lost) => lost.recordStatus(bondOf("ada", "another store")),
    ];
    for (const end of ends) {
      const { lost, told } = memory();
      lost.recordStatus(bondOf("ada"));
      equal(lost.has(bondOf("ada").member), false);
      end(lost);
      end(lost);
      deepEqual(told, [[bondOf("ada").member]]);
    }
  });

  it("not after silence, a broken link, or if the store is on disk", () => {
    const { lost } = memory();
    lost.recordStatus(bondOf("ada"));
    lost.recordAttempt(peer("ada"), silent);
    lost.recordClosed(bondOf("ada"), { ...goodbye, by: "none", code: CLOSE.unexpectedClose });
    lost.recordStatus(bondOf("bob", "bob", false));
    lost.recordClosed(bondOf("bob"), goodbye);
    lost.recordAttempt(peer("bob"), refused);
    deepEqual(lost.all, []);
  });

  it("several addresses prove it together", () => {
    const all = (...errors: readonly Error[]) => new DialError("wrong-peer", "", new AggregateError(errors));
    equal(isProofOfEnd(all(refused, taken)), true);
    equal(isProofOfEnd(all(taken, silent)), false);
    // The loopback address of a peer that has our port is our own.
    const own = new DialError("self", "this is ourselves");
    equal(isProofOfEnd(all(own, refused)), true);
    equal(isProofOfEnd(all(own, own)), false);
    equal(isProofOfEnd(new Error("refused by its code")), false);
  });

  it("until it is seen again", () => {
    const { lost } = memory();
    lost.recordStatus(bondOf("ada"));
    lost.recordAttempt(peer("ada"), refused);
    lost.recordStatus(bondOf("ada"));
    deepEqual(lost.all, []);
  });

  it("remembers the latest", () => {
    const { lost } = memory();
    const many = Array.from({ length: LOST_REPORTED_MAX + 1 }, (_, i) => bondOf(`${i}`).member);
    lost.record(many);
    equal(lost.all.length, LOST_REPORTED_MAX);
    equal(lost.has(many[0] as MemberId), false);
  });
});
