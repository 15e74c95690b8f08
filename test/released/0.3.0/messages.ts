// One sample of each message that 0.3.0 added or extended.
import { decodeEntry, encodeEntry } from "../../../src/discovery/catalog/entry.ts";
import type { PeerEntry } from "../../../src/discovery/catalog/index.ts";
import * as noOps from "../../../src/groups/log/failure-records.ts";
import { encodeIncarnation, startOf } from "../../../src/groups/log/start-positions.ts";
import * as group from "../../../src/groups/peers/frames.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { hash, hashBytes, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import * as inspection from "../../../src/inspection/frames.ts";
import { ENTRY_NOOP, type Entry } from "../../../src/raft/index.ts";
import * as relay from "../../../src/relay/messages.ts";
import { SlotKeys } from "../../../src/rendezvous/dht/records.ts";
import * as mdns from "../../../src/rendezvous/mdns/packets.ts";
import { ServiceRecords } from "../../../src/rendezvous/mdns/records.ts";
import * as service from "../../../src/services/messages.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { TOKEN_BYTES, TOKEN_MARK } from "../../../src/transport/relay-splices.ts";
import { encodeMessagePack } from "../../../src/wire/index.ts";
import { HELLO } from "../0.1.0/samples.ts";
import { fromHex, hex } from "../recordings.ts";
import { byArea, type Constants, exact, framed, growing, mapValues, type Sample } from "../samples.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId;
const [network, incarnation, peer] = [id("network"), id("incarnation"), id("bob")];
const TIME_MS = 1_767_225_600_123;
const BYTES = Uint8Array.of(1, 2, 3);
const token = new Uint8Array(24).fill(9);
const offer = { group: id("group"), binding: new Uint8Array(8).fill(5), last: { index: 9, term: 2 } };

const GROUP_FRAMES: Readonly<Record<string, group.MemberFrame>> = {
  "status, reaches all voters": { type: "status", status: { ...HELLO.status, reachesVoters: true } },
  "group-time": { type: "group-time", incarnation, timeMs: TIME_MS, stamp: { term: 7, timeMs: TIME_MS - 40 } },
  "commands-unsupported": { type: "commands-unsupported", session: 300, number: 5, members: [] },
  "transfer, repeat": { type: "transfer", to: peer, step: "repeat" },
  "transfer, staying": { type: "transfer", to: undefined, step: "staying" },
  "merge-ask": {
    type: "merge-ask",
    incarnation,
    request: 5,
    term: 7,
    isOpen: true,
    hasAnswered: false,
    termBase: TIME_MS,
  },
  "machine, signed": { type: "machine", support: { format: 2, version: 3, commands: ["add"], signature: "prices 7" } },
  "sync-open": { type: "sync-open", session: 7, incarnation, index: 300 },
  "sync-head": { type: "sync-head", session: 7 },
  "sync-request": { type: "sync-request", session: 7, data: BYTES },
  "sync-reply": { type: "sync-reply", session: 7, data: BYTES },
  "sync-close": { type: "sync-close", session: 7 },
  "sync-refused": { type: "sync-refused", session: 7, reason: "busy" },
  beat: {
    ...{ type: "beat", from: 300, to: 7, number: 5, echo: 4, wantsReply: true },
    changes: [
      { type: "offer", since: 3, seat: 1, offer },
      { type: "release", since: 4, seat: 1 },
      { type: "leave", since: 5, seat: 8 },
    ],
  },
};

const noOp = (data: Uint8Array): Entry => ({ index: 1, term: 1, kind: ENTRY_NOOP, data });
const START = TIME_MS * 1_000;
const historyStart = (hasState: boolean): Sample =>
  exact(
    { position: hasState ? START : 0, tokenBase: hasState ? 0 : START, termBase: START },
    () => fromHex(encodeIncarnation(hashBytes("random"), { start: START, hasState, raisesTerms: true })),
    (bytes) => startOf(hex(bytes) as IncarnationId),
  );

const LOG = {
  "no-op, commands in doubt": exact([{ index: 301, ordinal: 2 }], noOps.encodeDoubts, (data) =>
    noOps.doubtsIn(noOp(data)),
  ),
  "no-op, term base": exact(START, noOps.encodeTermBase, (data) => noOps.termBaseIn(noOp(data))),
  "incarnation, empty": historyStart(false),
  "incarnation, restored": historyStart(true),
};

const ENTRY: PeerEntry = {
  ...{ network, id: peer, version: { startMs: TIME_MS, updateMs: TIME_MS + 5 }, name: "orders-0" },
  ...{ addresses: ["10.0.0.1:7000"], tags: [], attributes: {}, groups: [], streams: [], tickets: [] },
};
const ENTRIES: Readonly<Record<string, PeerEntry>> = {
  "entry of a server": { ...ENTRY, services: [id("service")] },
  "entry of a relay": { ...ENTRY, isRelay: true },
  "entry with relays": { ...ENTRY, relays: [id("relay")] },
};

interface ServiceMessage {
  readonly type: keyof typeof service.MESSAGE;
  readonly id?: number;
  readonly number?: number;
  readonly metadata?: service.CallMetadata;
  readonly value?: unknown;
}

const SERVICE_MESSAGES: Readonly<Record<string, readonly ServiceMessage[]>> = {
  "from a client": [
    { type: "call", id: 1, number: 10_000, value: { item: "tea", tags: new Set([1]) } },
    { type: "call", id: 300, value: null, metadata: { traceparent: "00-0af7-b7ad-01", tracestate: "a=b" } },
    { type: "cancel", id: 1, number: 1 },
    { type: "wait" },
    { type: "idle" },
  ],
  "from a server": [
    { type: "accept", number: 1_024 },
    { type: "reply", id: 1, value: 2n ** 70n },
    { type: "rejected", id: 2, value: ["unknown-item", { item: "tea" }] },
    { type: "failed", id: 3, number: 1 },
    { type: "aborted", id: 4 },
    { type: "invalid", id: 5, value: [{ message: "must be a number", path: ["count"] }] },
    { type: "notStarted", id: 6 },
    { type: "grant", number: 8 },
    { type: "draining", number: 200 },
    { type: "drained" },
  ],
};

function writeServiceFrame(messages: readonly ServiceMessage[]): { kind: number; payload: Uint8Array } {
  const frame = { kind: 0, payload: service.NOTHING };
  const send = (kind: number, payload: Uint8Array): boolean => Boolean(Object.assign(frame, { kind, payload }));
  const outbox = new service.MessageOutbox({ flush: () => {}, queuedBytes: 0, send });
  for (const { type, id, number, value, metadata } of messages) {
    const bytes = value === undefined ? undefined : encodeMessagePack(value, 2).bytes;
    outbox.add(service.MESSAGE[type], id, number, bytes, metadata && service.encodeMetadata(metadata));
  }
  outbox.flush();
  return frame;
}

function readServiceFrame(kind: number, payload: Uint8Array): object[] {
  const messages: object[] = [];
  for (const reader = new service.MessageReader(kind, payload); reader.next(); ) {
    const { id, number, metadata, valueBytes } = reader;
    messages.push({
      type: Object.entries(service.MESSAGE).find(([, type]) => type === reader.type)?.[0],
      ...{ ...(id > 0 && { id }), ...(number > 0 && { number }), ...(metadata.traceparent && { metadata }) },
      ...(valueBytes > 0 && { value: reader.value() }),
    });
  }
  return messages;
}

const RELAY_MESSAGES: Readonly<Record<string, relay.RelayMessage>> = {
  request: { type: "request", number: 5, target: peer, isEssential: true },
  grant: { type: "grant", number: 5, token },
  deny: { type: "deny", number: 5, reason: "the relay is full", isFull: true },
  incoming: { type: "incoming", from: peer, token },
  release: { type: "release" },
};

function writeRelayFrame(message: relay.RelayMessage): { kind: number; payload: Uint8Array } {
  const [kind, payload] = relay.encodeMessage(message);
  return { kind, payload };
}

const RENDEZVOUS_KEY = hashBytes("a throwaway rendezvous key");
const records = new ServiceRecords(RENDEZVOUS_KEY);
const slot = new SlotKeys(RENDEZVOUS_KEY, 3);
const zeros = { bytes: (length: number) => new Uint8Array(length) };

const RENDEZVOUS = {
  "mDNS query": exact(
    [records.question.name],
    () => mdns.encodeQuery(records.question),
    (bytes) => mdns.decodePacket(bytes)?.questions.map(({ name }) => name),
  ),
  "mDNS response": exact(
    [{ id: peer, host: "192.168.1.20", port: 7_000 }],
    ([instance]) => mdns.encodeResponse({ answers: [...records.recordsOf(instance)] }),
    (bytes) => records.instancesIn(mdns.decodePacket(bytes)?.records ?? []),
  ),
  "DHT record": exact(
    {
      peer,
      version: TIME_MS + 1,
      wallMs: TIME_MS,
      isRelay: true,
      isWithdrawn: false,
      addresses: ["192.0.2.1:7000", "[2001:db8::1]:7000"],
    },
    (record) => slot.seal(record, 5, zeros).value,
    (value) => slot.open({ sequence: 5, value }),
  ),
};

const read = {
  group: id("group"),
  proof: BYTES,
  collection: "mail",
  key: undefined,
  isCurrent: true,
  known: undefined,
};

const INSPECTION = {
  "question for jobs": growing(
    { id: 2, topic: 7, since: 0, read: { ...read, page: { state: "failed", offset: 20, limit: 10 } } },
    inspection.encodeQuestion,
    inspection.decodeQuestion,
  ),
  circuit: growing(peer, inspection.INSPECTION_FRAMES.circuit.encode, inspection.INSPECTION_FRAMES.circuit.decode),
  grant: growing(
    { target: peer, token, reason: "" },
    inspection.INSPECTION_FRAMES.grant.encode,
    inspection.INSPECTION_FRAMES.grant.decode,
  ),
};

export const SAMPLES = byArea({
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, group.encodeFrame, group.decodeFrame)),
  log: LOG,
  discovery: mapValues(ENTRIES, (entry) => exact(entry, encodeEntry, (bytes) => decodeEntry(bytes, network))),
  service: {
    hello: growing(id("service"), service.encodeHello, service.decodeHello),
    ...mapValues(SERVICE_MESSAGES, (messages) => framed(messages, writeServiceFrame, readServiceFrame)),
  },
  relay: mapValues(RELAY_MESSAGES, (message) => framed(message, writeRelayFrame, relay.decodeMessage)),
  rendezvous: RENDEZVOUS,
  inspection: INSPECTION,
});

/** The recording spells some types of frames in camel case. */
function inCamelCase(kinds: Readonly<Record<string, number>>): Record<string, number> {
  const renamed = (name: string): string => name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(kinds).map(([name, kind]) => [renamed(name), kind]));
}

export const CONSTANTS: Constants = {
  protocols: { service: service.SERVICE_PROTOCOL, relay: relay.RELAY_PROTOCOL },
  "group frames": { ...group.FRAME, ...inCamelCase(group.FRAME) },
  "group features": GROUP_FEATURE,
  "service messages": service.MESSAGE,
  "service failures": service.FAILURE,
  "circuit tokens": { bytes: TOKEN_BYTES, mark: TOKEN_MARK },
  "inspection frames": inspection.INSPECTION_FRAME,
  "inspection topics": inspection.TOPIC,
  "DHT targets": Object.fromEntries(
    Array.from({ length: 8 }, (_, at) => [at, hex(new SlotKeys(RENDEZVOUS_KEY, at).target)]),
  ),
};
