import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { CollectionsState, OPERATION_TYPES, type Operation, pushItem, releaseLock, takeItem } from "./index.ts";

const MiB = 1_048_576;
const MEMBER = 1;
/**
 * A session that has taken this item costs exactly 1 MiB. All items share the string, so the tests need little memory.
 */
const ITEM = "x".repeat(MiB - 900 - 96);
const TAKE = takeItem("list", true);
const RELEASE = releaseLock("locks", "door", 1);

function stateWithItems(count: number) {
  const state = new CollectionsState(OPERATION_TYPES);
  const apply = (client: number, call: number, ...operations: Operation[]) => {
    const session = client === MEMBER ? undefined : { hash: "0123456789abcdef", notAfterMs: 1 };
    return state.apply(
      {
        client,
        call,
        session,
        operations,
        settled: 0,
        doubtful: [],
        first: call,
        isRepeated: false,
        preconditions: [],
      },
      { position: state.position + 1, timeMs: 0, version: 3 },
    );
  };
  for (let call = 1; call <= count; call++) apply(MEMBER, call, pushItem("list", 0, ITEM));
  return { state, apply };
}

test("as sessions fill their memory, new ones stop first, then writes, and then releases", () => {
  const { state, apply } = stateWithItems(70);
  const { sessions } = state.clients;
  for (let client = 100; client < 160; client++) equal(apply(client, 1_024, TAKE), true);
  deepEqual([sessions.bytes, apply(160, 1_024, TAKE), sessions.count], [60 * MiB, "overloaded", 60]);

  const writes = [100, 101, 102, 103, 104].map((client) => apply(client, 1_025, TAKE));
  deepEqual([writes, state.find("list")?.size], [[true, true, true, true, "overloaded"], 6]);

  let call = 1_025;
  while (sessions.bytes < 64 * MiB) equal(apply(105, call++, RELEASE), true);
  deepEqual([call > 1_025, apply(105, call, RELEASE)], [true, "overloaded"]);

  // A renewal and a copy need no memory, and a session's next request frees its answers.
  deepEqual([apply(105, 0), apply(100, 1_025, TAKE), apply(100, 2_048, TAKE)], [true, true, true]);
  equal(state.find("list")?.size, 5);
});

test("a session's answers are never dropped, and do not displace those of members", () => {
  const { state, apply } = stateWithItems(40);
  const hasAnswer = (client: number, call: number) => "answer" in (state.clients.get(client)?.answers.get(call) ?? {});
  for (let client = 100; client < 120; client++) apply(client, 1_024, TAKE);
  apply(MEMBER, 41, TAKE);
  equal(hasAnswer(MEMBER, 41), true);
  for (let call = 42; call <= 60; call++) apply(MEMBER, call, TAKE);
  equal(hasAnswer(MEMBER, 41), false);
  for (let client = 100; client < 120; client++) equal(hasAnswer(client, 1_024), true);
});
