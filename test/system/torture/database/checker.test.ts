import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { type DatabaseFindings, judgeDatabase } from "./checker.ts";
import type { Rows } from "./protocol.ts";

const holding = (...ids: number[]): Rows => ({ integrity: "ok", rows: ids.map((id) => [id, 7]) });
const wrongOf = ({ members = [holding(0)], ...findings }: Partial<DatabaseFindings>): readonly string[] =>
  judgeDatabase({ inserts: ["ok", "fail", "unknown"], reads: [], members, restored: members[0], ...findings }, 0).wrong;

test("a row of unknown outcome may be there or not", () => {
  deepEqual([wrongOf({}), wrongOf({ members: [holding(0, 2)] })], [[], []]);
});

test("a backup that restores other rows, or none, is found", () => {
  match(String(wrongOf({ restored: holding() })), /restored backup has different rows/);
  match(String(wrongOf({ restored: undefined })), /restored backup is unreadable/);
});

test("lost, repeated and refused rows, stale reads and unequal members are found", () => {
  match(String(wrongOf({ members: [holding()] })), /row 0 is there 0 times/);
  match(String(wrongOf({ members: [holding(0, 2, 2)] })), /row 2 is there 2 times/);
  match(String(wrongOf({ members: [holding(0, 1)] })), /row 1 is there 1 times/);
  match(String(wrongOf({ members: [holding(0), holding(0, 2)] })), /member 1 has different rows/);
  match(String(wrongOf({ members: [undefined] })), /unreadable/);
  match(String(wrongOf({ reads: [{ count: 0, acknowledgedBefore: 1 }] })), /saw 0 of 1/);
  match(String(wrongOf({ inserts: [{ unexpected: "disk I/O error" }] })), /disk I\/O error/);
});
