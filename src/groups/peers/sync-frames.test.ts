import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { IncarnationId } from "../../storage/index.ts";
import { decodeFrame, encodeFrame, type SyncFrame } from "./frames.ts";

const incarnation = "ab".repeat(32) as IncarnationId;
const data = Uint8Array.of(1, 2);
const PINNED: readonly (readonly [SyncFrame, number, string])[] = [
  [{ type: "sync-open", session: 7, incarnation, index: 300 }, 64, `07${incarnation}ac02`],
  [{ type: "sync-head", session: 7 }, 65, "07"],
  [{ type: "sync-request", session: 7, data }, 66, "07020102"],
  [{ type: "sync-reply", session: 7, data }, 67, "07020102"],
  [{ type: "sync-close", session: 7 }, 68, "07"],
  [{ type: "sync-refused", session: 7, reason: "busy" }, 69, "0703"],
];
const decode = (kind: number, hex: string): unknown => decodeFrame(kind, Uint8Array.from(Buffer.from(hex, "hex")));

test("sync frames keep the bytes of 0.3.0, and later versions may append fields", () => {
  for (const [frame, kind, hex] of PINNED) {
    const encoded = encodeFrame(frame);
    equal(`${encoded.kind} ${Buffer.from(encoded.payload).toString("hex")}`, `${kind} ${hex}`);
    deepEqual(decode(kind, `${hex}ff`), frame);
  }
});

test("an unknown reason for a refusal counts as a failure", () => {
  deepEqual(decode(69, "0763"), { type: "sync-refused", session: 7, reason: "failed" });
});
