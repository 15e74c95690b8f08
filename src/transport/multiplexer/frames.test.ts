import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import {
  beginBytes,
  type CarrierFrame,
  decodeCarrierFrame,
  encodeId,
  encodeOpen,
  encodeRoom,
  FRAME,
} from "./frames.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("frames of a carrier keep their bytes", () => {
  equal(hex(encodeOpen(3, "mosaik/group/1")), "000000030e6d6f7361696b2f67726f75702f31");
  equal(hex(encodeRoom(3, 65_536)), "0000000300010000");
  equal(hex(encodeId(3)), "00000003");
  equal(hex(beginBytes(3, 2)), "00000008011100000003");
});

test("frames of a carrier may grow, but for bytes", () => {
  const read = (kind: number, bytes: string): CarrierFrame | undefined =>
    decodeCarrierFrame(kind, Buffer.from(bytes, "hex"));
  deepEqual(read(FRAME.open, "0000000301610901"), { type: "open", id: 3, protocol: "a" });
  deepEqual(read(FRAME.room, "000000030001000007"), { type: "room", id: 3, bytes: 65_536 });
  deepEqual(read(FRAME.end, "0000000307"), { type: "end", id: 3 });
  equal(read(99, "07"), undefined);
});
