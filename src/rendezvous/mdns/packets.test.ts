import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { PeerId } from "../../identity/index.ts";
import { decodePacket, encodeQuery, encodeResponse } from "./packets.ts";
import { ServiceRecords } from "./records.ts";

const service = new ServiceRecords(new Uint8Array(32).fill(7));
const INSTANCE = { id: "0123456789abcdef".repeat(4) as PeerId, host: "192.168.1.20", port: 7_000 };

/** What version 0.3.0 sends for `INSTANCE`. Later versions must ask the same question, and accept this response. */
const QUERY =
  "000000000001000000000000115f35353561336439363933613162616464045f737562075f6d6f7361696b045f746370056c6f63616c00000c0001";
const RESPONSE = [
  "000084000000000700000000095f7365727669636573075f646e732d7364045f756470056c6f63616c00000c0001000000780014075f6d6f",
  "7361696b045f746370056c6f63616c00075f6d6f7361696b045f746370056c6f63616c00000c000100000078002e19303132333435363738",
  "3961622d653632353165303465653366075f6d6f7361696b045f746370056c6f63616c00115f35353561336439363933613162616464045f",
  "737562075f6d6f7361696b045f746370056c6f63616c00000c000100000078002e193031323334353637383961622d653632353165303465",
  "653366075f6d6f7361696b045f746370056c6f63616c00193031323334353637383961622d653632353165303465653366075f6d6f736169",
  "6b045f746370056c6f63616c0000218001000000780027000000001b58193031323334353637383961622d65363235316530346565336605",
  "6c6f63616c00193031323334353637383961622d653632353165303465653366075f6d6f7361696b045f746370056c6f63616c0000108001",
  "00000078007309747874766572733d314369643d303132333435363738396162636465663031323334353637383961626364656630313233",
  "34353637383961626364656630313233343536373839616263646566246d61633d6661363038376536646366613639643962386137386336",
  "306436356332306266193031323334353637383961622d653632353165303465653366056c6f63616c0000018001000000780004c0a80114",
  "193031323334353637383961622d653632353165303465653366056c6f63616c00002f800100000078002419303132333435363738396162",
  "2d653632353165303465653366056c6f63616c00000140",
].join("");

/** A query with this many questions, followed by the given bytes. */
const query = (count: number, ...body: readonly number[]): Uint8Array =>
  Uint8Array.of(0, 0, 0, 0, count >> 8, count & 0xff, 0, 0, 0, 0, 0, 0, ...body);
const PTR_IN = [0, 12, 0, 1];

test("the packets of 0.3.0 are still sent and understood", () => {
  equal(Buffer.from(encodeQuery(service.question)).toString("hex"), QUERY);
  equal(Buffer.from(encodeResponse({ answers: [...service.recordsOf(INSTANCE)] })).toString("hex"), RESPONSE);
  const records = decodePacket(Buffer.from(RESPONSE, "hex"))?.records ?? [];
  deepEqual(service.instancesIn(records), [INSTANCE]);
  deepEqual(new ServiceRecords(new Uint8Array(32)).instancesIn(records), []);
});

test("a changed bit never yields a different instance", () => {
  const bytes = Buffer.from(RESPONSE, "hex");
  for (let at = 0; at < bytes.length; at++) {
    const changed = bytes.map((byte, place) => (place === at ? byte ^ 1 : byte));
    for (const instance of service.instancesIn(decodePacket(changed)?.records ?? [])) deepEqual(instance, INSTANCE);
  }
});

test("a packet is dropped if it is too large, or its counts do not fit", () => {
  const questions = (count: number): number[] => Array.from({ length: count }, () => [0, ...PTR_IN]).flat();
  equal(decodePacket(query(256, ...questions(256)))?.questions.length, 256);
  equal(decodePacket(query(257, ...questions(257))), undefined);
  equal(decodePacket(query(3, ...questions(2))), undefined);
  equal(decodePacket(new Uint8Array(127).fill(0xff, 4, 12)), undefined);
  equal(decodePacket(new Uint8Array(9_001)), undefined);
});

test("names in a compression loop or at the end of a long chain are skipped", () => {
  deepEqual(decodePacket(query(1, 0xc0, 12, ...PTR_IN))?.questions, []);
  // The name of each question points at the previous one.
  const chain = Array.from({ length: 30 }, (_, place) => [0xc0, place === 0 ? 12 : 13 + 6 * place, ...PTR_IN]);
  const names = decodePacket(query(31, 1, 97, 0, ...PTR_IN, ...chain.flat()))?.questions.map(({ name }) => name);
  deepEqual(names, new Array(12).fill("a"));
});
