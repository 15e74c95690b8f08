// One sample of each message that 0.2.0 added or extended, and of the link and discovery messages that were not recorded for 0.1.0.
import * as catalog from "../../../src/discovery/catalog/entry.ts";
import type { PeerEntry } from "../../../src/discovery/catalog/index.ts";
import * as gossip from "../../../src/discovery/gossip/messages.ts";
import { PROBE_FRAME, PROBE_PROTOCOL } from "../../../src/discovery/round-trips/probes.ts";
import * as noOps from "../../../src/groups/log/failure-records.ts";
import * as sessions from "../../../src/groups/log/session-table.ts";
import { ChunkList } from "../../../src/groups/machine/plain/plain-chunks.ts";
import { RULE_BIT } from "../../../src/groups/peers/access-rule-options.ts";
import * as group from "../../../src/groups/peers/frames.ts";
import { GROUP_PROTOCOL } from "../../../src/groups/peers/member-connections.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import * as snapshots from "../../../src/groups/replica/snapshot-format.ts";
import {
  hash,
  hashBytes,
  Identity,
  idOfName,
  type PeerId,
  Secret,
  SecretProofs,
  type UniqueId,
} from "../../../src/identity/index.ts";
import * as inspection from "../../../src/inspection/frames.ts";
import { ENTRY_NOOP, type Entry } from "../../../src/raft/index.ts";
import { decodeLeaderAnnouncement, encodeLeaderAnnouncement } from "../../../src/raft/lease.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import * as stream from "../../../src/streams/messages.ts";
import * as carrier from "../../../src/transport/multiplexer/frames.ts";
import { decodeClose, encodeClose } from "../../../src/wire/control-frames.ts";
import * as wire from "../../../src/wire/index.ts";
import { HELLO, SNAPSHOT, snapshotOf, VOTERS } from "../0.1.0/samples.ts";
import { byArea, type Constants, exact, framed, growing, mapValues, type Sample } from "../samples.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId;
const ADA = Identity.fromSeed(hashBytes("ada"));
const network = id("network");
const incarnation = id("incarnation");
const [voter] = VOTERS;
const TIME_MS = 1_767_225_600_123;
const BYTES = Uint8Array.of(1, 2, 3);
const TICKETS = [{ class: id("class"), data: BYTES }];
const PLACES = [
  { index: 300, ordinal: 0 },
  { index: 301, ordinal: 2 },
];
const cause = Object.assign(new Error("no such item"), { stack: "Error: no such item\n    at add" });

const statusWith = (change: Partial<typeof HELLO.status>): group.MemberFrame => ({
  type: "status",
  status: { ...HELLO.status, ...change },
});

const GROUP_FRAMES: Readonly<Record<string, group.MemberFrame>> = {
  "status, in memory": statusWith({ isVolatile: true }),
  "status, never leads": statusWith({ neverLeads: true }),
  "status, restoring": statusWith({ role: "free", incarnation: undefined, isRestoring: true }),
  "status, may not vote": statusWith({ isUnfit: true }),
  ...Object.fromEntries(
    Object.entries(RULE_BIT).map(([role, rules]) => [`status, rule ${role}`, statusWith({ rules })]),
  ),
  "group-time": { type: "group-time", incarnation, timeMs: TIME_MS },
  failures: {
    type: "failures",
    incarnation,
    certainIn: 7,
    failed: PLACES,
    thrown: PLACES.map((place) => ({ ...place, cause })),
  },
  "outcomes-ask": { type: "outcomes-ask", incarnation, request: 5, leadsIn: 7, failed: PLACES },
  outcomes: { type: "outcomes", incarnation, request: 5, applied: PLACES },
  "snapshot-wanted": { type: "snapshot-wanted", incarnation, index: 300 },
  digests: {
    type: "digests",
    incarnation,
    repairs: 1,
    digests: [
      { position: 200, isState: false, digest: 0xdeadbeef },
      { position: 500, isState: true, digest: 7 },
    ],
  },
  "state-differs": { type: "state-differs", incarnation, majority: [id("bob"), id("cyd")] },
  vacancy: { type: "vacancy", term: 7, isVacant: true },
  lost: { type: "lost", members: VOTERS },
  "merge-ask": { type: "merge-ask", incarnation, request: 5, term: 7, isOpen: true, hasAnswered: false },
  "merge-reply": { type: "merge-reply", request: 5, term: 8, isTaken: true },
  "shared-raft": {
    type: "shared-raft",
    group: id("group"),
    binding: Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8),
    messages: [{ type: "append", term: 8, prev: { index: 9, term: 7 }, commit: 6, round: 3, entries: [] }],
  },
  "remove-voter": { type: "remove-voter", voter },
  ...Object.fromEntries(
    (["due", "answers", "needed", "heard-lately", "not-allowed"] as const).map((answer) => [
      `remove-voter-reply, ${answer}`,
      { type: "remove-voter-reply", voter, answer, waitMs: 1_500 },
    ]),
  ),
  "write-refused": { type: "write-refused", reason: "it has no ticket" },
  "secret-proofs": { type: "secret-proofs", proofs: new Uint8Array(64).fill(5) },
};

const noOp = (data: Uint8Array): Entry => ({ index: 1, term: 1, kind: ENTRY_NOOP, data });

const LOG = {
  "no-op, leader": exact({ leader: voter, leaseMs: 900 }, encodeLeaderAnnouncement, decodeLeaderAnnouncement),
  "no-op, failed commands": exact(PLACES, noOps.encodeFailures, (data) => noOps.failuresIn(noOp(data))),
  "no-op, comparison": exact(
    true,
    () => noOps.COMPARISON,
    (data) => noOps.isComparison(noOp(data)),
  ),
  "no-op, applied": exact(300, noOps.encodeApplied, (data) => noOps.appliedIn([noOp(data)])),
};

/** Values that need form 2 of the encoding. */
export const FORM_2_VALUES = {
  "negative zero": -0,
  set: new Set([1, "two"]),
  "large bigints": [2n ** 80n, -(2n ** 80n)],
  "typed arrays": [Float64Array.of(1.5), Int16Array.of(-2), BigUint64Array.of(3n), Uint8ClampedArray.of(4)],
  "array buffer": Uint8Array.of(1, 2).buffer,
  "array with a hole": Object.assign(new Array(3), { 0: 1, 2: 3 }),
  "lone surrogate": "\ud83d",
  "key with a byte order mark": { "\ufeffkey": 1 },
};

const agreed = { ...SNAPSHOT.facts.agreed, format: 2 };
const FORMAT_2_SNAPSHOT = exact(
  { agreed, chunks: [FORM_2_VALUES] },
  ({ chunks }) =>
    snapshotOf({ ...SNAPSHOT, facts: { ...SNAPSHOT.facts, agreed }, chunks: chunks as never }, snapshots, sessions),
  (bytes) => {
    const decoder = new snapshots.SnapshotDecoder(new ChunkList());
    decoder.push(bytes);
    const decoded = decoder.end();
    return { agreed: decoded.agreed, chunks: [...decoded.chunks] };
  },
);

const ENTRY: PeerEntry = {
  network,
  id: ADA.peerId,
  version: { startMs: TIME_MS, updateMs: TIME_MS + 5 },
  name: "orders-0",
  addresses: ["10.0.0.1:7000", "[fd00::1]:7000"],
  tags: ["eu", "orders"],
  attributes: { zone: "a" },
  groups: [id("group")],
  streams: [id("stream")],
  tickets: TICKETS,
};
const idOf = (digit: string) => digit.repeat(64) as PeerId;

const DISCOVERY = {
  hello: growing(
    { wallMs: TIME_MS, isEvaluating: true },
    ({ wallMs, isEvaluating }) => gossip.encodeDiscoveryHello(wallMs, isEvaluating),
    gossip.decodeDiscoveryHello,
  ),
  news: exact(
    [ENTRY, TIME_MS],
    ([entry, startMs]) =>
      gossip.encodeNews([
        { type: "entry", ageMs: 300, signed: catalog.signEntry(entry, ADA) },
        { type: "departure", ageMs: 400, departure: catalog.signDeparture(network, startMs, ADA) },
      ]),
    (bytes) =>
      gossip
        .decodeNews(bytes, network)
        .map((news) =>
          news.type === "entry"
            ? catalog.decodeSignedEntry(news.bytes, news.signature, network).entry
            : catalog.checkDeparture(news.departure).startMs,
        ),
  ),
  digest: exact(
    [
      { type: "fingerprint", after: idOf("0"), upTo: idOf("1"), print: { count: 40, high: 1, low: 2 } },
      {
        type: "items",
        after: idOf("1"),
        upTo: idOf("f"),
        items: (["live", "departed", "gone"] as const).map((state, at) => ({
          id: idOf(`${at + 2}`),
          state,
          ...ENTRY.version,
          mark: 9,
        })),
      },
    ],
    gossip.encodeDigest,
    gossip.decodeDigest,
  ),
  want: exact([id("bob")], gossip.GOSSIP_FRAMES.want.encode, gossip.GOSSIP_FRAMES.want.decode),
  suspect: exact(
    { id: id("bob"), version: ENTRY.version },
    gossip.GOSSIP_FRAMES.suspect.encode,
    gossip.GOSSIP_FRAMES.suspect.decode,
  ),
  "dial-back": growing(ENTRY.addresses, gossip.GOSSIP_FRAMES.dialBack.encode, gossip.GOSSIP_FRAMES.dialBack.decode),
  "dial-back-result": growing(
    new Map(ENTRY.addresses.map((address, at) => [address, at === 0])),
    gossip.GOSSIP_FRAMES.dialBackResult.encode,
    gossip.GOSSIP_FRAMES.dialBackResult.decode,
  ),
  tickets: growing(TICKETS, gossip.encodeTickets, gossip.decodeTickets),
};

const LINK_HELLO = {
  versionMin: 1,
  versionMax: 2,
  network,
  features: 0x8000_0005,
  proof: BYTES,
  payload: Uint8Array.of(4),
};

const LINK = {
  "frame header": exact(
    { kind: 17, payload: BYTES },
    ({ kind, payload }) => wire.encodeFrame(kind, payload),
    wire.splitFrame,
  ),
  "hello with sections": exact(
    { ...LINK_HELLO, sections: new Map([[300, BYTES]]) },
    wire.encodeHello,
    wire.decodeHello,
  ),
  close: exact({ code: 403, reason: "not admitted" }, encodeClose, decodeClose),
};

const NOTHING = new Uint8Array(0);
const CONSUMER = { stream: id("stream"), codec: "msgpack/1", criteria: BYTES, criteriaForm: 2 } as const;
const STREAM = {
  "section 16, abilities": growing(
    { valueForm: 2 },
    (abilities) => stream.encodeAbilities(abilities).get(16) ?? NOTHING,
    (bytes) => stream.decodeAbilities(new Map([[16, bytes]])),
  ),
  "section 17, criteria in form 2": exact(
    CONSUMER,
    (hello) => stream.encodeConsumerHello(hello).sections.get(17) ?? NOTHING,
    (bytes) => stream.decodeConsumerHello(stream.encodeConsumerHello(CONSUMER).payload, new Map([[17, bytes]])),
  ),
};

function carried(frame: carrier.CarrierFrame, payload: () => Uint8Array): Sample {
  return framed(frame, ({ type }) => ({ kind: carrier.FRAME[type], payload: payload() }), carrier.decodeCarrierFrame);
}

const CARRIER = {
  open: carried({ type: "open", id: 3, protocol: "mosaik/group/1" }, () => carrier.encodeOpen(3, "mosaik/group/1")),
  room: carried({ type: "room", id: 3, bytes: 70_000 }, () => carrier.encodeRoom(3, 70_000)),
  end: carried({ type: "end", id: 3 }, () => carrier.encodeId(3)),
  destroyed: carried({ type: "destroyed", id: 3 }, () => carrier.encodeId(3)),
  bytes: exact(
    { type: "bytes", id: 3, bytes: BYTES },
    ({ id, bytes }) => Uint8Array.of(...carrier.beginBytes(id, bytes.length), ...bytes),
    (bytes) => {
      const { kind, payload } = wire.splitFrame(bytes);
      return carrier.decodeCarrierFrame(kind, payload);
    },
  ),
};

const read = { group: id("group"), proof: BYTES, collection: "stock", key: "tea", isCurrent: false, known: 300 };
const INSPECTION = {
  question: growing({ id: 2, topic: 4, since: 300 }, inspection.encodeQuestion, inspection.decodeQuestion),
  "question for a key": growing(
    { id: 2, topic: 6, since: 0, read },
    inspection.encodeQuestion,
    inspection.decodeQuestion,
  ),
  "question for a collection": growing(
    { id: 2, topic: 6, since: 0, read: { ...read, key: undefined, isCurrent: true, known: undefined } },
    inspection.encodeQuestion,
    inspection.decodeQuestion,
  ),
  answer: exact(
    { id: 2, isLast: true, bytes: BYTES },
    ({ id, bytes }) => Buffer.concat([...inspection.encodeAnswer(id, bytes)]),
    inspection.INSPECTION_FRAMES.answer.decode,
  ),
  refusal: growing(
    { id: 2, code: 410, reason: "not here" },
    inspection.INSPECTION_FRAMES.refused.encode,
    inspection.INSPECTION_FRAMES.refused.decode,
  ),
  tickets: growing({ tickets: TICKETS, tags: ["ops"] }, inspection.encodeShown, inspection.decodeShown),
};

export const SAMPLES = byArea({
  link: LINK,
  carrier: CARRIER,
  discovery: DISCOVERY,
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, group.encodeFrame, group.decodeFrame)),
  log: { ...LOG, "snapshot of format 2": FORMAT_2_SNAPSHOT },
  value: mapValues<unknown>(FORM_2_VALUES, (value) =>
    exact(
      value,
      () => wire.encodeMessagePack(value, 2).bytes,
      (bytes) => wire.decodeMessagePack(bytes, 2),
    ),
  ),
  stream: STREAM,
  inspection: INSPECTION,
});

const secrets = ["the new throwaway secret", "the old throwaway secret"].map((text) => new Secret(text));

export const CONSTANTS: Constants = {
  protocols: {
    carrier: carrier.CARRIER_PROTOCOL,
    discovery: gossip.DISCOVERY_PROTOCOL,
    group: GROUP_PROTOCOL,
    inspection: inspection.INSPECTION_PROTOCOL,
    probe: PROBE_PROTOCOL,
    stream: stream.STREAM_PROTOCOL,
  },
  "link frames": wire.KIND,
  "close codes": wire.CLOSE,
  "discovery frames": gossip.FRAME,
  "discovery features": gossip.FEATURE,
  "probe frames": PROBE_FRAME,
  "group features": GROUP_FEATURE,
  "group rules": RULE_BIT,
  "stream frames": stream.STREAM_FRAME,
  "inspection frames": inspection.INSPECTION_FRAME,
  "inspection topics": inspection.TOPIC,
  "inspection refusals": inspection.REFUSAL,
  derived: {
    "group id": idOfName(network, "orders"),
    "proofs of secrets": Buffer.from(new SecretProofs(ADA.peerId, secrets).proveAll(hashBytes("exported"))).toString(
      "hex",
    ),
  },
};
