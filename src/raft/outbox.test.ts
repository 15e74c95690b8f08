import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Outbox } from "./outbox.ts";
import type { MemberId, RaftMessage } from "./types.ts";

const BUSY = { isHardStateDurable: false, isIdle: false };
const IDLE = { isHardStateDurable: true, isIdle: true };
const NOTHING = { send: [], sendAfterHardState: [], sendAfterPersist: [] };
const VOTE: RaftMessage = { type: "vote-reply", term: 2, granted: true };
const ACCEPTED: RaftMessage = { type: "append-reply", term: 2, round: 1, conflict: undefined, index: 3 };
const [ADA, BOB] = ["ada", "bob"] as MemberId[] as [MemberId, MemberId];

test("messages of a later step do not leak into an earlier step's output", () => {
  const outbox = new Outbox(ADA);
  const first = outbox.take(BUSY);
  outbox.send(BOB, { type: "timeout-now", term: 2 });
  outbox.sendAfterHardState(BOB, VOTE);
  outbox.sendAfterPersist(BOB, ACCEPTED);
  deepEqual(first, NOTHING);
  const second = outbox.take(BUSY);
  deepEqual([second.send.length, second.sendAfterHardState.length, second.sendAfterPersist.length], [1, 1, 1]);
  deepEqual(outbox.take(IDLE), NOTHING);
});

test("with an idle disk, replies that need durability are sent immediately, after the other messages", () => {
  const outbox = new Outbox(ADA);
  outbox.sendAfterPersist(BOB, ACCEPTED);
  outbox.sendAfterHardState(BOB, VOTE);
  outbox.send(BOB, { type: "timeout-now", term: 2 });
  const { send, ...later } = outbox.take(IDLE);
  deepEqual(
    send.map(({ message }) => message.type),
    ["timeout-now", "vote-reply", "append-reply"],
  );
  deepEqual(later, { sendAfterHardState: [], sendAfterPersist: [] });
});

test("messages that need only a durable term and vote do not wait for entries to be written", () => {
  const outbox = new Outbox(ADA);
  outbox.sendAfterPersist(BOB, ACCEPTED);
  outbox.sendAfterHardState(BOB, VOTE);
  const { send, sendAfterPersist } = outbox.take({ isHardStateDurable: true, isIdle: false });
  deepEqual([send.map(({ message }) => message), sendAfterPersist.map(({ message }) => message)], [[VOTE], [ACCEPTED]]);
});
