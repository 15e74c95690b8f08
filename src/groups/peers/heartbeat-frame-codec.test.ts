import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import type { UniqueId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { decodeFrame, encodeFrame } from "./frames.ts";
import type { BeatFrame } from "./heartbeat-frame-codec.ts";

const group = "ab".repeat(32) as UniqueId;
const offer = { group, binding: new Uint8Array(8).fill(0xcd), last: { index: 9, term: 2 } };
const BEAT: BeatFrame = {
  type: "beat",
  from: 300,
  to: 7,
  number: 5,
  echo: 4,
  wantsReply: true,
  changes: [
    { type: "offer", since: 3, seat: 1, offer },
    { type: "release", since: 4, seat: 1 },
    { type: "leave", since: 5, seat: 8 },
  ],
};
const HEX = `ac020705040103000301${group}${"cd".repeat(8)}0902010401020508`;
const decode = (hex: string): unknown => decodeFrame(70, Uint8Array.from(Buffer.from(hex, "hex")));

test("a beat keeps the bytes of 0.3.0, and later versions may append fields", () => {
  const { kind, payload } = encodeFrame(BEAT);
  equal(`${kind} ${Buffer.from(payload).toString("hex")}`, `70 ${HEX}`);
  deepEqual(decode(`${HEX}ff`), BEAT);
});

test("a beat without a session, or with an unknown kind of change, is invalid", () => {
  throws(() => decode("000705040100"), DecodeError);
  throws(() => decode("010705040101030401"), DecodeError);
});
