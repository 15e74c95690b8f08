// One sample of each message that 0.13.0 added or extended.
import { readSpec, writeSpec } from "../../../src/collections/state/queue/field-codecs.ts";
import * as gossip from "../../../src/discovery/gossip/messages.ts";
import { encodeDigestRecord, lastDigestRecordIn } from "../../../src/groups/log/digest-record.ts";
import { readSupport, writeSupport } from "../../../src/groups/log/version-agreement.ts";
import { decodeFrame, encodeFrame, FRAME, type MemberFrame } from "../../../src/groups/peers/frames.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { UniqueId } from "../../../src/index.ts";
import { ENTRY_NOOP } from "../../../src/raft/index.ts";
import { decodeLockStep, encodeLockStep } from "../../../src/sqlite/lock/lock-steps.ts";
import { CALLER_BYTES } from "../../../src/sqlite/sql/command-format.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { STREAM_FRAME } from "../../../src/streams/messages.ts";
import { ByteReader, ByteWriter, decodeHello, encodeHello } from "../../../src/wire/index.ts";
import { byArea, type Constants, exact, framed, growing, mapValues, type Sample } from "../samples.ts";

function stored<const T>(
  value: T,
  write: (writer: ByteWriter, value: NoInfer<T>) => void,
  read: (reader: ByteReader) => unknown,
): Sample {
  const encode = (): Uint8Array => {
    const writer = new ByteWriter();
    write(writer, value);
    return writer.finish();
  };
  return exact(value, encode, (bytes) => read(new ByteReader(bytes)));
}

const incarnation = UniqueId.from("incarnation") as IncarnationId;
const GROUP_FRAMES: Readonly<Record<string, MemberFrame>> = {
  "status-ask": { type: "status-ask", incarnation },
  "status-reply": { type: "status-reply", incarnation },
};
const HELLO = {
  ...{ versionMin: 1, versionMax: 2, network: UniqueId.from("shop"), features: 5 },
  ...{ proof: Uint8Array.of(1, 2), payload: Uint8Array.of(3) },
  sections: new Map([[0, new TextEncoder().encode("0.13.0")]]),
};
const DIGESTS = { index: 300, position: 200, isPlain: true, shapeVersion: 2, fields: new Map([[4, 5]]), rest: 6 };
const JOB = { id: "job", value: "tea", lane: undefined, priority: 0, dueAtMs: 0, after: [{ queue: "mails", id: "a" }] };
const EXTRAS = { attempts: 0, backoffMs: undefined, traceparent: "", tracestate: "" };
const { membersAsk, membersReply } = gossip.GOSSIP_FRAMES;

export const SAMPLES = byArea({
  link: { "hello that names its release": exact(HELLO, encodeHello, decodeHello) },
  discovery: {
    "members-ask": growing({ request: 300, group: UniqueId.from("orders") }, membersAsk.encode, membersAsk.decode),
    "members-reply": growing({ request: 300 }, membersReply.encode, membersReply.decode),
  },
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, encodeFrame, decodeFrame)),
  log: {
    "binding digests": growing({ ...DIGESTS, series: 290 }, encodeDigestRecord, (data) =>
      lastDigestRecordIn([{ index: 301, term: 1, kind: ENTRY_NOOP, data }]),
    ),
    "list of a class": stored(
      { format: 2, version: 3, commands: ["\0outbox mails", "join", "leave"], signature: "tea", isListed: true },
      writeSupport,
      readSupport,
    ),
  },
  collections: {
    "job that runs after a failure": stored(
      { ...JOB, extras: { ...EXTRAS, runAfterFailure: true } },
      writeSpec,
      readSpec,
    ),
  },
  "writer lock": {
    pass: exact(
      { kind: "pass", id: 2 ** 48 + 5, command: Uint8Array.of(1, 2) },
      (step) => encodeLockStep(new Uint8Array(CALLER_BYTES).fill(7), step),
      decodeLockStep,
    ),
  },
});

export const CONSTANTS: Constants = {
  "discovery features": gossip.FEATURE,
  "discovery frames": gossip.FRAME,
  "group features": GROUP_FEATURE,
  "group frames": FRAME,
  "stream frames": STREAM_FRAME,
};
