// One sample of each message that 0.5.0 added or extended.
import { callHashOf } from "../../../src/collections/remote/ids.ts";
import { KIND, markUsed, type Operation } from "../../../src/collections/state/index.ts";
import { encodeJoinOrder, joinOrderIn } from "../../../src/groups/log/join-order-record.ts";
import * as group from "../../../src/groups/peers/frames.ts";
import type { MemberStatus } from "../../../src/groups/peers/member-status-codec.ts";
import { readMessage, writeMessage } from "../../../src/groups/peers/raft-codec.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { hash, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import * as inspection from "../../../src/inspection/frames.ts";
import { ENTRY_NOOP } from "../../../src/raft/index.ts";
import { committedWriteOf, receiptOf } from "../../../src/sqlite/calls/receipts.ts";
import { SQLITE_BUILD } from "../../../src/sqlite/member/load-sqlite.ts";
import { digestOfMigration } from "../../../src/sqlite/sql/command-format.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import * as topic from "../../../src/topics/messages.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { HELLO } from "../0.1.0/samples.ts";
import { operationSample } from "../0.4.0/messages.ts";
import { byArea, type Constants, exact, framed, growing, mapValues } from "../samples.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId;

const PRECEDENCE = {
  ...{ ageMs: 90_000, isAgeExact: true, hasAnswered: false, isYielding: false },
  ...{ senior: undefined, gaveWay: undefined },
};
const STAYING = { isWritingSnapshot: false, isClosing: false, work: "none", expect: 3, votersExpect: 3 } as const;
export const status = (more: Partial<MemberStatus>): group.MemberFrame => ({
  type: "status",
  status: { ...HELLO.status, ...STAYING, precedence: PRECEDENCE, ...more },
});

const GROUP_FRAMES: Readonly<Record<string, group.MemberFrame>> = {
  status: status({ autoRecovers: true }),
  "status, never forming": status({ neverForms: true, isHoldingBack: true }),
  "status, giving way": status({
    precedence: {
      ...{ ageMs: 5, isAgeExact: false, hasAnswered: true, isYielding: true, senior: id("senior") },
      gaveWay: { incarnation: id("young"), term: 7, into: id("old") },
    },
  }),
  "snapshot-progress": { type: "snapshot-progress", steps: 300 },
};

const VOUCHED_APPEND = exact(
  { type: "append", term: 7, prev: { index: 300, term: 6 }, entries: [], commit: 298, vouched: 300, round: 2 },
  (message) => {
    const writer = new ByteWriter();
    writeMessage(writer, message);
    return writer.finish();
  },
  (bytes) => readMessage(new ByteReader(bytes)),
);

const JOIN_ORDER = growing([id("ada"), id("bob")], encodeJoinOrder, (data) =>
  joinOrderIn({ index: 1, term: 1, kind: ENTRY_NOOP, data }),
);

const TOPICS = {
  hello: growing({ topic: id("chat"), codec: "msgpack/1" }, topic.encodeTopicHello, topic.decodeTopicHello),
  changes: growing(
    {
      isComplete: true,
      removed: [1, 300],
      added: [
        { id: 301, isPrefix: false, name: "room:7" },
        { id: 302, isPrefix: true, name: "" },
      ],
    },
    topic.encodeChanges,
    topic.decodeChanges,
  ),
  confirm: growing({ id: 302, hasPublished: true }, topic.encodeConfirm, topic.decodeConfirm),
  "header of a message": exact(
    { channel: "room:7", targets: [301, 302].map((id) => ({ id, sequence: 2 * id })) },
    (header) => topic.writeHeader(new ByteWriter(), header).finish(),
    (bytes) => topic.readHeader(new ByteReader(bytes)),
  ),
};

const RECOVERIES = mapValues({ plan: "plan", run: "run", force: "force" } as const, (step) =>
  growing(
    { id: 2, topic: 8, since: 0, recovery: { group: id("shop"), proof: Uint8Array.of(1, 2), step } },
    inspection.encodeQuestion,
    inspection.decodeQuestion,
  ),
);

const VALUE = "\xa3tea";
const map = { kind: KIND.map, collection: "map" };
const ranking = { kind: KIND.ranking, collection: "ranking" };

const OPERATIONS = {
  "clear a prefix": { ...map, code: 80, prefix: "a/" },
  "delete many": { ...map, code: 81, keys: ["a", 7] },
  "set if present": { ...map, code: 82, key: "a", value: VALUE, lifetime: { ttlMs: 60_000 } },
  "increment a priority": { ...ranking, code: 83, key: "a", by: 2.5, value: VALUE, sizeMax: 100 },
  "mark as used": markUsed("cache", ["a", 7]),
};

const RECEIPT = exact(
  { incarnation: id("incarnation") as string, position: 42 },
  (write) => Buffer.from(receiptOf(write)),
  (bytes) => committedWriteOf(Buffer.from(bytes).toString()),
);

export const SAMPLES = byArea({
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, group.encodeFrame, group.decodeFrame)),
  raft: { "vouched append": VOUCHED_APPEND },
  log: { "no-op, join order": JOIN_ORDER },
  topics: TOPICS,
  "inspection, recovery": RECOVERIES,
  collections: mapValues<Operation>(OPERATIONS, operationSample),
  database: { receipt: RECEIPT },
});

export const CONSTANTS: Constants = {
  protocols: { topic: topic.TOPIC_PROTOCOL },
  "topic frames": topic.TOPIC_FRAME,
  "group frames": group.FRAME,
  "group features": GROUP_FEATURE,
  "inspection topics": inspection.TOPIC,
  "inspection refusals": inspection.REFUSAL,
  "gateway ids": { call: callHashOf(["orders", "set", "tea", { count: 2, note: "größer" }]) },
  database: { build: SQLITE_BUILD, migration: digestOfMigration("\uFEFFCREATE TABLE t (n);\r\n") },
};
