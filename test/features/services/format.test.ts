import { deepEqual, equal, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeEntry, encodeEntry } from "../../../src/discovery/catalog/entry.ts";
import type { PeerId, UniqueId } from "../../../src/identity/index.ts";
import {
  decodeHello,
  encodeHello,
  encodeMetadata,
  FAILURE,
  MESSAGE,
  MessageOutbox,
  MessageReader,
} from "../../../src/services/messages.ts";
import { DecodeError, messagePack } from "../../../src/wire/index.ts";

// The bytes that 0.3.0 sends. They must stay readable, so never change them.

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));
const SERVICE = "cc".repeat(32) as UniqueId;

function read(text: string, kind = 16): object[] {
  const messages: object[] = [];
  for (const reader = new MessageReader(kind, bytesOf(text)); reader.next(); ) {
    const { type, id, number, metadata, valueBytes } = reader;
    messages.push({ type, id, number, ...metadata, ...(valueBytes > 0 && { value: reader.value() }) });
  }
  return messages;
}

describe("the format of services", () => {
  it("has fixed numbers", () => {
    deepEqual(MESSAGE, {
      ...{ call: 1, cancel: 2, wait: 3, idle: 4, accept: 32, reply: 33, rejected: 34, failed: 35, aborted: 36 },
      ...{ invalid: 37, notStarted: 38, grant: 39, draining: 40, drained: 41 },
    });
    deepEqual(FAILURE, { threw: 0, replyTooLarge: 1, replyInvalid: 2, repliesUnread: 3, replyNotEncodable: 4 });
    equal(hex(encodeHello(SERVICE)), SERVICE);
    equal(decodeHello(bytesOf(`${SERVICE} 01`)), SERVICE);
  });

  it("puts the messages of one tick into one frame", () => {
    const recorded = "01 07 904e 0b 010430302d61 0203613d62 04 a3746561   02 07 00 00 00";
    const frames: [number, string][] = [];
    const outbox = new MessageOutbox({
      flush: () => {},
      queuedBytes: 0,
      send: (kind, payload) => frames.push([kind, hex(payload)]) > 0,
    });
    outbox.add(
      MESSAGE.call,
      7,
      10_000,
      messagePack.encode("tea"),
      encodeMetadata({ traceparent: "00-a", tracestate: "a=b" }),
    );
    outbox.add(MESSAGE.cancel, 7);
    outbox.flush();
    deepEqual(frames, [[16, recorded.replaceAll(" ", "")]]);
    deepEqual(read(recorded), [
      { type: 1, id: 7, number: 10_000, traceparent: "00-a", tracestate: "a=b", value: "tea" },
      { type: 2, id: 7, number: 0 },
    ]);
  });

  it("skips the frames, messages and metadata of later versions", () => {
    deepEqual(read("ffff", 128), []);
    deepEqual(read("80 00 00 00 02 c1c1   01 01 00 07 0902ffff 010161 00"), [
      { type: 1, id: 1, number: 0, traceparent: "a" },
    ]);
    throws(() => read("", 17), DecodeError);
    throws(() => read("01 01 00 00 05 a3"), DecodeError);
  });

  it("drops a trace context that is too long or not printable", () => {
    equal(encodeMetadata({ traceparent: "a\nb", tracestate: "a".repeat(513) }).length, 0);
    deepEqual(read("01 01 00 03 01010a 00"), [{ type: 1, id: 1, number: 0 }]);
  });

  it("announces servers in section 2 of the discovery entry", () => {
    const [network, id] = ["aa".repeat(32) as UniqueId, "bb".repeat(32) as PeerId];
    const empty = { addresses: [], tags: [], attributes: {}, groups: [], streams: [], tickets: [] };
    const entry = { network, id, version: { startMs: 1, updateMs: 2 }, ...empty, name: "a", services: [SERVICE] };
    const recorded = bytesOf(`01 ${network} ${id} 01 02 000000000000 02 01 02 0161 02 21 01 ${SERVICE}`);
    equal(hex(encodeEntry(entry)), hex(recorded));
    deepEqual(decodeEntry(recorded, network), entry);
  });
});
