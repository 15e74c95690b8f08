import { deepEqual, ok } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { hashBytes, type PeerId } from "../../../src/identity/index.ts";
import { bdecode, bencode, type Encodable } from "../../../src/rendezvous/dht/bencode.ts";
import { decodeResponse } from "../../../src/rendezvous/dht/messages.ts";
import { type DhtRecord, decodeRecord, encodeRecord, SlotKeys } from "../../../src/rendezvous/dht/records.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, id } from "./target.ts";

const KEYS = new SlotKeys(hashBytes("key"), 0);
const SEALED: DhtRecord = {
  ...{ peer: "ab".repeat(32) as PeerId, version: 2, wallMs: 1 },
  ...{ isRelay: false, isWithdrawn: false, addresses: ["192.0.2.1:7000"] },
};

function encodable(chance: FuzzRandom, depth: number): Encodable {
  if (depth >= 5 || chance.isOneIn(2)) return chance.isOneIn(2) ? chance.uint32() - 9 : chance.bytes(chance.size(40));
  const entries = chance.list(4, () => [chance.pick(["a", "e", "", "__proto__"]), encodable(chance, depth + 1)]);
  return Object.fromEntries(entries);
}

/** Decoders for packets from the DHT. */
export const dhtTargets: readonly FuzzTarget[] = [
  {
    name: "bencode",
    make: (chance) => Uint8Array.of(0x6c, ...bencode(encodable(chance, 0)), ...bencode(encodable(chance, 0)), 0x65),
    decode: bdecode,
  },
  {
    name: "dht-response",
    make: (chance) => {
      const r = { id: chance.bytes(20), nodes: chance.bytes(26 * chance.below(20)), token: chance.bytes(8) };
      const item = chance.isOneIn(2) ? {} : { seq: chance.uint32(), v: chance.bytes(chance.size(900)) };
      return bencode({ t: chance.bytes(4), y: chance.pick(["r", "r", "e"]), r: { ...r, ...item } });
    },
    decode: (bytes) => {
      const { reply } = decodeResponse(bytes);
      ok(reply === "error" || (reply.contacts.length <= 16 && Number.isSafeInteger(reply.item?.sequence ?? 0)));
      return reply;
    },
  },
  {
    name: "dht-record",
    make: (chance) => {
      const addresses = chance.list(10, () => `${chance.pick(["192.0.2.1", "[::1]", "a.example"])}:${chance.below(9)}`);
      return encodeRecord({ ...SEALED, peer: id(chance) as PeerId, wallMs: chance.uint32(), addresses });
    },
    decode: (bytes) => {
      const record = decodeRecord(bytes);
      ok(record.addresses.length <= LIMITS.dhtAddressesMax);
      return record;
    },
  },
  {
    name: "dht-item",
    make: (chance) => KEYS.seal(SEALED, 1, chance).value,
    decode: (value) => {
      const record = KEYS.open({ sequence: 1, value });
      if (record !== undefined) deepEqual(record, SEALED);
      return record;
    },
  },
];
