import { deepEqual, doesNotThrow, equal } from "node:assert/strict";
import { test } from "node:test";
import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { encodeDigestRecord, lastDigestRecordIn } from "./digest-record.ts";
import { appliedIn, encodeApplied } from "./failure-records.ts";

const RECORD = { index: 7, position: 3, isPlain: true, shapeVersion: 2, fields: new Map([[4, 5]]), rest: 6 };
const STORED = Buffer.from("04070103010200000006010000000400000005", "hex");
const entryOf = (data: Uint8Array): Entry => ({ index: 8, term: 1, kind: ENTRY_NOOP, data });

test("a record keeps the bytes of 0.8.0, and also reports how far commands took effect", () => {
  deepEqual(Buffer.from(encodeDigestRecord(RECORD)), STORED);
  deepEqual(lastDigestRecordIn([entryOf(STORED), entryOf(encodeApplied(9))]), RECORD);
  equal(appliedIn([entryOf(STORED)]), 7);
});

test("a truncated record is skipped, and no changed byte makes the decoder throw", () => {
  for (let at = 0; at < STORED.length; at++) {
    equal(lastDigestRecordIn([entryOf(STORED.subarray(0, at))]), undefined);
    for (let byte = 0; byte < 256; byte++) doesNotThrow(() => lastDigestRecordIn([entryOf(STORED.with(at, byte))]));
  }
});

test("a series follows the bytes of 0.8.0", () => {
  const stored = Buffer.concat([STORED, Buffer.of(5)]);
  deepEqual(Buffer.from(encodeDigestRecord({ ...RECORD, series: 5 })), stored);
  deepEqual(lastDigestRecordIn([entryOf(stored)]), { ...RECORD, series: 5 });
});
