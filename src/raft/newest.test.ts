import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { mergePendingMessages } from "./pending-messages.ts";
import type { AppendReply, Envelope, LogPosition, MemberId, RaftMessage, Term } from "./types.ts";

const ADA = "ada" as MemberId;
const BOB = "bob" as MemberId;
const CYD = "cyd" as MemberId;

function to(member: MemberId, message: RaftMessage): Envelope {
  return { from: ADA, to: member, message };
}

function reply(term: Term, round: number, index: number, conflict?: LogPosition): AppendReply {
  return { type: "append-reply", term, round, conflict, index };
}

test("a pending acknowledgement is replaced by a later one of its term, because both describe one log", () => {
  const waiting = [to(BOB, reply(2, 5, 30))];
  deepEqual(mergePendingMessages(waiting, [to(BOB, reply(2, 6, 10))]), [to(BOB, reply(2, 6, 30))]);
  deepEqual(waiting, [to(BOB, reply(2, 5, 30))], "what was handed out stays as it was");
});

test("an acknowledgement of a later term replaces a pending one, even with a lower index", () => {
  deepEqual(mergePendingMessages([to(BOB, reply(2, 5, 30))], [to(BOB, reply(3, 1, 10))]), [to(BOB, reply(3, 1, 10))]);
});

test("pending messages of different kinds, or to different peers, are all kept", () => {
  const refused = reply(2, 4, 40, { index: 30, term: 1 });
  const vote: RaftMessage = { type: "vote-reply", term: 2, granted: true };
  const waiting = [to(BOB, vote), to(BOB, refused), to(CYD, reply(2, 0, 9, { index: 1, term: 1 }))];
  deepEqual(mergePendingMessages(waiting, [to(BOB, reply(2, 5, 30))]), [...waiting, to(BOB, reply(2, 5, 30))]);
});

test("a later vote reply or rejection replaces a pending one", () => {
  const waiting: Envelope[] = [
    to(BOB, { type: "vote-reply", term: 2, granted: true }),
    to(BOB, reply(2, 4, 40, { index: 30, term: 1 })),
  ];
  const later: Envelope[] = [
    to(BOB, { type: "vote-reply", term: 3, granted: false }),
    to(BOB, reply(3, 1, 20, { index: 10, term: 1 })),
  ];
  deepEqual(mergePendingMessages(waiting, later), later);
});
