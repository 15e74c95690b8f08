import { equal, notEqual } from "node:assert/strict";
import { test } from "node:test";
import { ByteReader } from "../wire/index.ts";
import { defineStream, encodeValue, readValue, runtimeOf, type StreamRuntime } from "./define.ts";

function buffersOfValue(runtime: StreamRuntime) {
  const { bytes } = encodeValue(runtime, new Uint8Array(100));
  const value = readValue(runtime, new ByteReader(bytes), bytes.length) as Uint8Array;
  return { sent: bytes.buffer, received: value.buffer };
}

test("short values share buffers only within their stream", () => {
  const busy = runtimeOf(defineStream("busy"));
  const first = buffersOfValue(busy);
  const quiet = buffersOfValue(runtimeOf(defineStream("quiet")));
  notEqual(quiet.sent, first.sent);
  notEqual(quiet.received, first.received);
  equal(buffersOfValue(busy).received, first.received);
});
