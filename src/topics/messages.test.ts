import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import type { UniqueId } from "../identity/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../wire/index.ts";
import * as messages from "./messages.ts";

/** Checks both directions against the bytes of 0.5.0, with a field of a later version, and cut short. */
function pin<T>(hex: string, value: T, encode: (value: T) => Uint8Array, decode: (bytes: Uint8Array) => T): void {
  const bytes = Buffer.from(hex.replaceAll(" ", ""), "hex");
  equal(Buffer.from(encode(value)).toString("hex"), bytes.toString("hex"));
  deepEqual(decode(bytes), value);
  deepEqual(decode(Buffer.concat([bytes, Buffer.of(9)])), value);
  for (let length = 0; length < bytes.length; length++) throws(() => decode(bytes.subarray(0, length)), DecodeError);
}

test("the messages of a topic keep the bytes of 0.5.0", () => {
  equal(messages.TOPIC_PROTOCOL, "mosaik/topic/1");
  deepEqual(messages.TOPIC_FRAME, { accept: 16, values: 17, changes: 18, confirm: 19, skippable: 128, sequences: 128 });
  const topic = "ab".repeat(32) as UniqueId;
  pin(`${topic} 016d`, { topic, codec: "m" }, messages.encodeTopicHello, messages.decodeTopicHello);
  pin<messages.Changes>(
    "01 0103 01ac0201 02723a",
    { isComplete: true, removed: [3], added: [{ id: 300, isPrefix: true, name: "r:" }] },
    messages.encodeChanges,
    messages.decodeChanges,
  );
  pin<messages.Confirm>("ac02 01", { id: 300, hasPublished: true }, messages.encodeConfirm, messages.decodeConfirm);
  pin("01 ac0205", [{ id: 300, sequence: 5 }], messages.encodeSequences, messages.decodeSequences);
  pin<messages.MessageHeader>(
    "03723a37 01 ac0205",
    { channel: "r:7", targets: [{ id: 300, sequence: 5 }] },
    (header) => messages.writeHeader(new ByteWriter(), header).finish(),
    (bytes) => messages.readHeader(new ByteReader(bytes)),
  );
});
