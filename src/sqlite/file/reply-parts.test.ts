import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { EngineReply } from "./messages.ts";
import { PART_VALUES_MAX, packReplies, unpackPart } from "./reply-parts.ts";

const tableOf = (count: number) => ({
  columns: ["n", "big", "bytes"],
  rows: Array.from({ length: count }, (_, n) => [n, 2n ** 60n, n % 2 === 0 ? null : Uint8Array.of(n)]),
  changes: 0,
  isRead: true,
});

test("the rows of reads, rehearsals and commands cross in parts, and arrive equal", () => {
  const repliesOf = (): EngineReply[] => [
    { type: "answer", id: 1, value: { tables: [tableOf(PART_VALUES_MAX / 2)], position: 3 } },
    { type: "answer", id: 2, value: undefined },
    { type: "answer", id: 3, value: { outcome: { tables: [tableOf(5)] }, seen: "x" } },
    { type: "outcome", call: 1, position: 4, outcome: { tables: [tableOf(0), tableOf(PART_VALUES_MAX / 4)] } },
  ];
  const packed = structuredClone(packReplies(repliesOf()));
  equal(packed.parts.length, 4);
  while (packed.parts.length > 0) unpackPart(packed);
  deepEqual(packed.replies, repliesOf());
  equal(Object(packed.replies[0]).value.tables[0].rows[1][2].buffer.byteLength, 1);
});

test("a small result needs no parts", () => {
  const replies: EngineReply[] = [{ type: "answer", id: 1, value: { tables: [tableOf(100)] } }];
  deepEqual(packReplies(replies), { replies, parts: [] });
});
