// One sample of each message that 0.9.0 added or extended.
import { branchOf, newPointId } from "../../../src/backup/series/names.ts";
import { decodeEntry, encodeEntry } from "../../../src/discovery/catalog/entry.ts";
import type { PeerEntry } from "../../../src/discovery/catalog/index.ts";
import { commandNameOf, signatureWith } from "../../../src/groups/machine/emits-option.ts";
import * as outbox from "../../../src/groups/machine/outbox-codec.ts";
import { decodeFrame, encodeFrame, type MemberFrame } from "../../../src/groups/peers/frames.ts";
import { isTooOld, tooOldReason } from "../../../src/groups/peers/handshake.ts";
import { OUTBOX } from "../../../src/groups/replica/field-digests.ts";
import { hash, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import { type BackupRequest, decodeQuestion, encodeQuestion, TOPIC } from "../../../src/inspection/frames.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { decodeConsumerHello, encodeConsumerHello } from "../../../src/streams/messages.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { status } from "../0.5.0/messages.ts";
import { request } from "../0.7.0/messages.ts";
import { byArea, type Constants, exact, framed, growing, mapValues } from "../samples.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId;
const [network, incarnation, peer] = [id("network"), id("incarnation"), id("bob")];
const TIME_MS = 1_767_225_600_123;

const ENTRY: PeerEntry = {
  ...{ network, id: peer, version: { startMs: TIME_MS, updateMs: TIME_MS + 5 }, name: "orders-0" },
  ...{ addresses: ["10.0.0.1:7000"], tags: [], attributes: {}, groups: [id("orders")], streams: [], tickets: [] },
};
const ENTRIES = {
  "entry with consumers": { ...ENTRY, consumers: [{ stream: id("prices"), count: 300 }] },
  "entry with passive groups": { ...ENTRY, passiveGroups: [id("orders")] },
};

const CONSUMER = { stream: id("prices"), codec: "msgpack/1", criteria: undefined };

const digests = [{ position: 500, isState: true, digest: 7 }];
const GROUP_FRAMES: Readonly<Record<string, MemberFrame>> = {
  "time, with a wall clock": {
    ...{ type: "group-time", incarnation, timeMs: TIME_MS },
    ...{ stamp: { term: 7, timeMs: TIME_MS - 5 }, wallMs: TIME_MS + 300 },
  },
  "digests of a changed history": {
    type: "digests",
    incarnation,
    repairs: 1,
    digests,
    shape: 9,
    isHistoryChanged: true,
  },
  "status, with an observer": status({ ordinal: 300, oldestObserver: { peer, format: 2, version: 4 } }),
};

const PLACE = { origin: incarnation, position: 300, part: 2 };
const MESSAGE = { ...PLACE, timeMs: TIME_MS, value: Uint8Array.of(0xa1, 0x61), options: '{"key":"ada"}' };
const OUTBOX_SAMPLES = {
  acknowledgement: exact(
    { queue: "mails", received: 400, ...PLACE },
    (acknowledgement) => {
      const writer = new ByteWriter();
      outbox.writeAcknowledgement(writer, acknowledgement);
      return writer.finish();
    },
    (bytes) => outbox.readAcknowledgement(new ByteReader(bytes), bytes.length),
  ),
  "snapshot chunk": exact(
    { queue: "mails", received: 400, messages: [MESSAGE, { ...MESSAGE, part: 3 }] },
    (queue) => Buffer.concat([...outbox.encodeMessages([queue])]),
    outbox.decodeMessages,
  ),
};

function question(fields: Omit<BackupRequest, "group" | "proof">) {
  const backup = { group: id("orders"), proof: Uint8Array.of(1, 2), ...fields };
  return growing({ id: 300, topic: TOPIC.backup, since: 0, backup }, encodeQuestion, decodeQuestion);
}

export const SAMPLES = byArea({
  discovery: mapValues(ENTRIES, (entry) => exact(entry, encodeEntry, (bytes) => decodeEntry(bytes, network))),
  streams: {
    "section 18, a consumer's history": growing(
      { waitedMs: 300, substream: "0f".repeat(16) },
      (history) => encodeConsumerHello({ ...CONSUMER, history }).sections.get(18) ?? new Uint8Array(),
      (bytes) => decodeConsumerHello(encodeConsumerHello(CONSUMER).payload, new Map([[18, bytes]])).history,
    ),
  },
  group: {
    ...mapValues(GROUP_FRAMES, (frame) => framed(frame, encodeFrame, decodeFrame)),
    "the reason to reject an old member": growing(
      true,
      () => Buffer.from(tooOldReason(5, 4, "mosaik").replace(/\d.*/, "")),
      (bytes) => isTooOld(`${Buffer.from(bytes)}5`),
    ),
  },
  outbox: OUTBOX_SAMPLES,
  backup: {
    "start, with emits": question({ step: "start", knowsEmits: true }),
    "complete, with a conflict": question({ step: "complete", hasConflict: true }),
  },
  operator: {
    "backup, with emits": request("backup", { group: "orders", knowsEmits: true }),
    "complete-backup, with a conflict": request("complete-backup", { group: "orders", hasConflict: true }),
  },
});

const LONG_NAME = "q".repeat(200);
const signatureOf = (queues: readonly string[], own?: string) => signatureWith({ queues, bytesMax: 1_024 }, own);

export const CONSTANTS: Constants = {
  "command names of queues": { short: commandNameOf("mails"), long: commandNameOf(LONG_NAME) },
  "signatures with emits": {
    short: signatureOf(["deadlines", "mails"]),
    long: signatureOf([LONG_NAME]),
    "with the application's": signatureOf(["mails"], "fee=2"),
  },
  digests: { "field of the outbox": OUTBOX },
  "ids of increments": {
    branch: branchOf(newPointId(TIME_MS, "2026-01-01T00-00-00.000Z-0f0f0f0f-0f0f0f0f", incarnation)),
  },
};
