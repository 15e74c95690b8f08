import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { ENTRY_NOOP } from "../../raft/index.ts";
import { encodeMachineRecord, lastMachineIn, recordInSnapshotName, snapshotNameOf } from "./machine-record.ts";

test("the record in a log keeps its bytes, and may gain fields", () => {
  const record = { name: "a", codec: "bc", codecBefore: "d" };
  const bytes = "0801610262630164";
  equal(Buffer.from(encodeMachineRecord(record)).toString("hex"), bytes);
  const entry = { index: 1, term: 1, kind: ENTRY_NOOP, data: Buffer.from(`${bytes}ff`, "hex") };
  deepEqual(lastMachineIn([entry]), record);
});

test("the record in a snapshot keeps its text, and a plain name is no record", () => {
  equal(snapshotNameOf({ name: "a", codec: "bc" }), "\0a\0bc");
  deepEqual(recordInSnapshotName("\0a\0bc"), { name: "a", codec: "bc" });
  equal(recordInSnapshotName("a"), undefined);
});
