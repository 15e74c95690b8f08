// One sample of each message that 0.8.0 added or extended.
import { readSpec, writeSpec } from "../../../src/collections/state/queue/field-codecs.ts";
import { encodeDigestRecord, lastDigestRecordIn } from "../../../src/groups/log/digest-record.ts";
import { tagOf } from "../../../src/groups/machine/listed-commands.ts";
import { decodeFrame, encodeFrame } from "../../../src/groups/peers/frames.ts";
import { UniqueId } from "../../../src/index.ts";
import { decodeQuestion, encodeQuestion, TOPIC } from "../../../src/inspection/frames.ts";
import { ENTRY_NOOP } from "../../../src/raft/index.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { request } from "../0.7.0/messages.ts";
import { byArea, type Constants, exact, framed, growing } from "../samples.ts";

const group = UniqueId.from("orders");
const incarnation = UniqueId.from("incarnation") as IncarnationId;
const digests = [{ position: 500, isState: true, digest: 7 }];
const backup = { group, proof: Uint8Array.of(1, 2), step: "revision", intervalMs: 60_000 } as const;
const extras = { attempts: 3, backoffMs: 500, traceparent: "", tracestate: "", idempotencyKey: "0f".repeat(16) };

export const SAMPLES = byArea({
  group: {
    digests: framed({ type: "digests", incarnation, repairs: 1, digests, shape: 0xdeadbeef }, encodeFrame, decodeFrame),
  },
  log: {
    digests: growing(
      { index: 300, position: 200, isPlain: true, shapeVersion: 2, fields: new Map([[4, 0xdeadbeef]]), rest: 6 },
      encodeDigestRecord,
      (data) => lastDigestRecordIn([{ index: 301, term: 1, kind: ENTRY_NOOP, data }]),
    ),
  },
  collections: {
    "job with a key": exact(
      { id: "job", value: "tea", lane: "ada", priority: 1, dueAtMs: 1_000, after: [], extras },
      (spec) => {
        const writer = new ByteWriter();
        writeSpec(writer, spec);
        return writer.finish();
      },
      (bytes) => readSpec(new ByteReader(bytes)),
    ),
  },
  backup: { revision: growing({ id: 300, topic: TOPIC.backup, since: 0, backup }, encodeQuestion, decodeQuestion) },
  operator: { "read-revision": request("read-revision", { group: "orders", intervalMs: 60_000 }) },
});

const COMMANDS = {
  "a string": "leave",
  "type before kind": { op: "c", kind: "b", type: "a" },
  "kind before op": { op: "c", kind: "b", type: 1 },
  op: { op: "c", guest: "ada" },
  "one field": { leave: undefined },
  "one defined field": { join: undefined, leave: "ada" },
  "two fields": { join: "bob", leave: "ada" },
  "an array": ["leave"],
  "a number": 5,
};

export const CONSTANTS: Constants = {
  "names of a class's commands": Object.fromEntries(
    Object.entries(COMMANDS).map(([form, command]) => [form, tagOf(command) ?? "(none)"]),
  ),
};
