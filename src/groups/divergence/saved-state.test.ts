import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { PeerId } from "../../identity/index.ts";
import { ENTRY_NOOP } from "../../raft/index.ts";
import type { IncarnationId, StoreId } from "../../storage/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { memberId } from "../log/member-id.ts";
import { SessionTable } from "../log/session-table.ts";
import { encodeTakeover, lastTakeoverIn } from "../log/takeover-record.ts";
import { ChunkList } from "../machine/plain/plain-chunks.ts";
import { encodeSnapshot, SnapshotDecoder } from "../replica/snapshot-format.ts";
import { decodeSavedHeader, encodeSavedHeader } from "./saved-state.ts";

const PEER = "aa".repeat(32) as PeerId;
const STORE = "bb".repeat(32) as StoreId;
const HEADER = { voters: [memberId(PEER, STORE)], position: 9, shapeVersion: 2, fields: ["orders"] };
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("the header of a saved state keeps the bytes of 0.14.0", () => {
  const stored = `01420101${PEER}${STORE}090201066f7264657273`;
  equal(hexOf(encodeSavedHeader(HEADER)), stored);
  deepEqual(decodeSavedHeader(Buffer.from(`${stored}ff`, "hex")), HEADER);
});

test("a damaged header is decoded or rejected, whichever byte it is", () => {
  const bytes = encodeSavedHeader(HEADER);
  for (let at = 0; at < bytes.length; at++)
    for (const damaged of [bytes.subarray(0, at), ...[0, 0x7f, 0xff].map((byte) => bytes.with(at, byte))])
      try {
        equal(typeof decodeSavedHeader(damaged).position, "number");
      } catch (cause) {
        if (!(cause instanceof DecodeError)) throw cause;
      }
});

test("a header leaves out names that do not fit", () => {
  deepEqual(decodeSavedHeader(encodeSavedHeader({ ...HEADER, fields: ["x".repeat(70_000)] })).fields, []);
});

test("a takeover keeps the bytes of 0.14.0", () => {
  equal(hexOf(encodeTakeover(PEER)), `0a${PEER}`);
  const entry = { index: 7, term: 2, kind: ENTRY_NOOP, data: Buffer.from(`0a${PEER}ff`, "hex") };
  deepEqual(lastTakeoverIn([entry]), { index: 7, source: PEER });
});

test("a snapshot stores the last takeover as an origin, before the term base", () => {
  const start = {
    incarnation: "cc".repeat(32) as IncarnationId,
    position: 0,
    timeMs: 0,
    openIndex: 1,
    establishedIndex: 1,
  };
  const facts = { ...start, origins: [], agreed: undefined, machine: { name: "m", version: 1 } };
  const pieces = [...encodeSnapshot({ ...facts, takeoverIndex: 7, raisedTermBase: 3 }, new SessionTable(), [])];
  equal(hexOf(pieces[0] as Uint8Array).slice(-142), `02${"fe".repeat(32)}000007${"ff".repeat(32)}000003`);
  const decoder = new SnapshotDecoder(new ChunkList());
  for (const piece of pieces) decoder.push(piece);
  const { origins, takeoverIndex, raisedTermBase } = decoder.end();
  deepEqual([origins, takeoverIndex, raisedTermBase], [[], 7, 3]);
});
