import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, store } from "../../../test/support/groups/kit.ts";
import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { joinOrderIn, LISTED_MAX } from "../log/join-order-record.ts";
import { memberId } from "../log/member-id.ts";
import { JoinOrder } from "./join-order.ts";

const membersOf = (names: readonly string[]) => names.map((name) => memberId(peer(name), store(name)));
const noOp = (index: number, data: Uint8Array): Entry => ({ index, term: 1, kind: ENTRY_NOOP, data });

/** A leader whose records commit immediately. */
function leaderOf(voters: readonly string[]) {
  const entries: Entry[] = [];
  const raft = { base: { index: 0, term: 0 }, commit: 0, term: 1, snapshot: undefined, voters: membersOf(voters) };
  const log = Object.assign(raft, { entry: (index: number) => entries[index - 1], entriesFrom: () => [] });
  const joinOrder = new JoinOrder(log);
  const see = (present: readonly string[]): void => {
    const record = joinOrder.takeRecord(membersOf(present));
    if (record !== undefined) log.commit = entries.push(noOp(entries.length + 1, record));
    joinOrder.onCommitted(entries.slice(-1));
  };
  return {
    entries,
    log,
    see,
    ranksOf: (names: readonly string[]) => names.map((name) => joinOrder.rankOf(peer(name))),
  };
}

describe("the join order", () => {
  it("is recorded once there is a learner, and then once for each new peer", () => {
    const { entries, see, ranksOf } = leaderOf(["a", "b"]);
    see(["a", "b"]);
    equal(entries.length, 0);
    for (const present of ["abd", "ad", "adc", "abcd"]) see([...present]);
    deepEqual([entries.length, ...ranksOf([..."abcde"])], [2, 0, 1, 3, 2, LISTED_MAX]);
  });

  it("is recorded again once a snapshot covers it, even if the log is already compacted", () => {
    const { entries, log, see } = leaderOf(["a"]);
    see(["a", "b"]);
    Object.assign(log, { base: { index: 1, term: 1 }, snapshot: { index: 1 } });
    for (const _ of [1, 2]) see(["a"]);
    deepEqual(entries.map(joinOrderIn), Array(2).fill([peer("a"), peer("b")]));
  });

  it("keeps the first peers while they are absent, however many others come and go", () => {
    const { see, ranksOf } = leaderOf(["a", "b"]);
    const names = Array.from({ length: 100 }, (_, at) => `pod-${at}`);
    see(names);
    for (const at of names.keys()) see(names.slice(at, at + 2));
    deepEqual(ranksOf(["a", "b", "pod-0", "pod-98", "pod-99"]), [0, 1, 2, 30, 31]);
  });

  it("is read from these bytes, with later fields, and not from a truncated record", () => {
    const bytes = Buffer.from(`0901${peer("a")}ff`, "hex");
    deepEqual(joinOrderIn(noOp(1, bytes)), [peer("a")]);
    equal(joinOrderIn(noOp(1, bytes.subarray(0, 9))), undefined);
  });
});
