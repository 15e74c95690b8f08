// One sample of each message that 0.10.0 added or extended.
import { reportQueueNameOf } from "../../../src/collections/outbox/report-name.ts";
import { decodeEntry, encodeEntry, storePrefixOf } from "../../../src/discovery/catalog/entry.ts";
import type { PeerEntry } from "../../../src/discovery/catalog/index.ts";
import { commandNameOf } from "../../../src/groups/machine/emits-option.ts";
import { decodeMessages } from "../../../src/groups/machine/outbox-codec.ts";
import { runtimeOf } from "../../../src/groups/machine/runtime.ts";
import { isFiring, readFiringHead, STALE_TIMER, writeFiringHead } from "../../../src/groups/machine/timer-firing.ts";
import { MachineTimers, TIMERS } from "../../../src/groups/machine/timers.ts";
import { decodeFrame, encodeFrame, FRAME, type MemberFrame } from "../../../src/groups/peers/frames.ts";
import { readMessage, writeMessage } from "../../../src/groups/peers/raft-codec.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { hash, hashBytes, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import { decodeQuestion, encodeQuestion, exportedForAnyGroup, TOPIC } from "../../../src/inspection/frames.ts";
import * as relay from "../../../src/relay/messages.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { PUNCHED_CARRIERS } from "../../../src/transport/multiplexer/carrier-kinds.ts";
import { KIND } from "../../../src/wire/frames.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { RECEIPT } from "../../../src/wire/pacer.ts";
import { status } from "../0.5.0/messages.ts";
import { hex } from "../recordings.ts";
import { byArea, type Constants, exact, framed, growing, mapValues } from "../samples.ts";
import { INTRODUCTION, MOVE_HEADER, piecesOfFrame } from "./connections.ts";
import { ordersMachine } from "./diner.ts";
import { renewalSamples } from "./renewals.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId;
const [network, incarnation, peer] = [id("network"), id("incarnation"), id("bob")];
const TIME_MS = 1_767_225_600_123;

function written<T>(write: (writer: ByteWriter, value: T) => void) {
  return (value: T): Uint8Array => {
    const writer = new ByteWriter();
    write(writer, value);
    return writer.finish();
  };
}

const ENTRY: PeerEntry = {
  ...{ network, id: peer, version: { startMs: TIME_MS, updateMs: TIME_MS + 5 }, name: "orders-0" },
  ...{ addresses: ["10.0.0.1:7000"], tags: [], attributes: {}, groups: [], streams: [], tickets: [] },
  unjoinedStores: ["0000012c", storePrefixOf(id("orders"))],
};

const RELAY_MESSAGES: Readonly<Record<string, relay.RelayMessage>> = {
  punch: { type: "punch", number: 300, target: peer },
  "incoming punch": { type: "incomingPunch", from: peer, token: Uint8Array.of(1, 2, 3) },
  doubt: { type: "doubt", peer },
};

function writeRelayFrame(message: relay.RelayMessage) {
  const [kind, payload] = relay.encodeMessage(message);
  return { kind, payload };
}

const GROUP_FRAMES: Readonly<Record<string, MemberFrame>> = {
  "status, with a zone": status({ ordinal: 300, zone: "eu-1a" }),
  "status, with an observer and a zone": status({
    ordinal: "none",
    oldestObserver: { peer, format: 2, version: 4 },
    zone: "zürich",
  }),
  "read, as a probe": { type: "read", request: 0 },
  "voter-ask": { type: "voter-ask", incarnation, data: Uint8Array.of(1, 2) },
  "voter-reply": { type: "voter-reply", incarnation, data: Uint8Array.of(3) },
};

const raftSample = (type: "heartbeat" | "heartbeat-reply") =>
  exact({ type, term: 7, round: 300 }, written(writeMessage), (bytes) => readMessage(new ByteReader(bytes)));

const TIMER = { id: "remind/größer", atMs: TIME_MS, position: 300 };
const TIMER_SAMPLES = {
  "head of a firing": exact(
    TIMER,
    written(writeFiringHead),
    (bytes) => isFiring(bytes, 0, bytes.length) && readFiringHead(new ByteReader(bytes)),
  ),
  "snapshot chunk": exact(
    [TIMER, { id: "earlier", atMs: TIME_MS - 5, position: 301 }],
    (list) => {
      const timers = new MachineTimers();
      for (const timer of list) timers.set(timer);
      return Buffer.concat([...timers.capture()]);
    },
    (bytes) => {
      const timers = new MachineTimers();
      timers.restore(decodeMessages(bytes).messages);
      return [...timers.values()].map(({ id, atMs, position }) => ({ id, atMs, position }));
    },
  ),
};

const groupProofs = [Uint8Array.from(hashBytes("one")), Uint8Array.from(hashBytes("other"))];

export const SAMPLES = byArea({
  link: { receipt: growing({ clockMs: 4_000_000_000 }, RECEIPT.encode, RECEIPT.decode) },
  discovery: { "entry with unjoined stores": exact(ENTRY, encodeEntry, (bytes) => decodeEntry(bytes, network)) },
  relay: mapValues(RELAY_MESSAGES, (message) => framed(message, writeRelayFrame, relay.decodeMessage)),
  punching: { introduction: INTRODUCTION, "header of a move": MOVE_HEADER },
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, encodeFrame, decodeFrame)),
  raft: { heartbeat: raftSample("heartbeat"), "heartbeat reply": raftSample("heartbeat-reply") },
  renewals: renewalSamples(),
  timers: TIMER_SAMPLES,
  "inspection, with group proofs": mapValues(
    { report: TOPIC.report, events: TOPIC.events, history: TOPIC.history },
    (topic) => growing({ id: 300, topic, since: 0, groupProofs }, encodeQuestion, decodeQuestion),
  ),
});

export const CONSTANTS: Constants = {
  "link frames": KIND,
  "paced links": { "pieces of a frame": piecesOfFrame() },
  "group frames": FRAME,
  "group features": GROUP_FEATURE,
  "relay features": { punch: relay.PUNCH_FEATURE },
  "punched carriers": Object.fromEntries(
    Object.entries(PUNCHED_CARRIERS).flatMap(([name, { protocol, windowBytes }]) => [
      [name, protocol],
      [`window of ${name}`, windowBytes],
    ]),
  ),
  timers: {
    queue: TIMERS,
    "command name": commandNameOf(TIMERS),
    signature: String(runtimeOf(ordersMachine()).signature),
    "stale firing": STALE_TIMER,
  },
  "queues of reports": {
    short: reportQueueNameOf("orders", "payments"),
    long: reportQueueNameOf("orders", "q".repeat(200)),
    "of a group with a colon": reportQueueNameOf("orders:eu", "payments"),
  },
  inspection: {
    "key material of group proofs": hex(
      exportedForAnyGroup({ exportKey: (label, context, length) => hashBytes(label, context).subarray(0, length) }),
    ),
  },
};
