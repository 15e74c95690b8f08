import { deepEqual, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { hash } from "../identity/index.ts";
import { ByteWriter, DecodeError } from "../wire/index.ts";
import {
  decodeAbilities,
  decodeAccept,
  decodeConsumerHello,
  encodeAbilities,
  encodeAccept,
  encodeConsumerHello,
  encodeHelloPayload,
  OUR_SECTIONS,
} from "./messages.ts";

const ACCEPT = { substream: "ab".repeat(16), next: 7 };

describe("a consumer's hello", () => {
  const opening = { stream: hash("stream"), codec: "msgpack/1", criteria: Uint8Array.of(7) };

  it("keeps the format of 0.1.0, unless that version cannot read its criteria", () => {
    const old = encodeConsumerHello({ ...opening, criteriaForm: 1 });
    deepEqual(old, { payload: encodeHelloPayload(opening), sections: OUR_SECTIONS });
    deepEqual(decodeConsumerHello(old.payload, old.sections), opening);
    const { payload, sections } = encodeConsumerHello({ ...opening, criteriaForm: 2 });
    deepEqual(payload, encodeHelloPayload({ ...opening, criteria: undefined }));
    deepEqual(decodeConsumerHello(payload, sections), { ...opening, criteriaForm: 2 });
    throws(() => decodeConsumerHello(old.payload, sections), DecodeError);
    const long = encodeConsumerHello({ ...opening, criteria: new Uint8Array(5_000), criteriaForm: 2 });
    throws(() => decodeConsumerHello(long.payload, long.sections), DecodeError);
  });
});

describe("messages of a later version", () => {
  it("an accept with sections is read without them", () => {
    const writer = new ByteWriter().fixed(encodeAccept(ACCEPT));
    writer.varint(3).bytes(Uint8Array.of(1, 2)).varint(400).bytes(new Uint8Array(0));
    deepEqual(decodeAccept(writer.finish()), ACCEPT);
  });

  it("an accept with truncated sections is rejected", () => {
    for (const rest of [[3], [3, 2, 1], [0x80]]) {
      const cut = new ByteWriter().fixed(encodeAccept(ACCEPT)).fixed(Uint8Array.from(rest)).finish();
      throws(() => decodeAccept(cut), DecodeError);
    }
  });

  it("extra bytes in the abilities and unknown sections are ignored", () => {
    const [[number, bytes]] = [...encodeAbilities({ valueForm: 9 })] as [[number, Uint8Array]];
    const later = new Map([
      [number, Uint8Array.from([...bytes, 1, 2, 3])],
      [number + 1, Uint8Array.of(0xff)],
    ]);
    deepEqual(decodeAbilities(later), { valueForm: 9 });
    throws(() => decodeAbilities(new Map([[number, Uint8Array.of(0)]])), DecodeError);
    deepEqual(decodeAbilities(OUR_SECTIONS), { valueForm: 2 });
  });
});
