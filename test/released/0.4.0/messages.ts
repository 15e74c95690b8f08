// One sample of each message that 0.4.0 added or extended.
import { jobIdOf, sessionOf, workerIdOf } from "../../../src/collections/remote/ids.ts";
import { decodeJobLease, encodeJobLease } from "../../../src/collections/remote/job-leases.ts";
import { OPERATION_TYPES, type Operation, SESSION } from "../../../src/collections/state/index.ts";
import * as queue from "../../../src/collections/state/queue/index.ts";
import { decodeEntry, encodeEntry } from "../../../src/discovery/catalog/entry.ts";
import type { PeerEntry } from "../../../src/discovery/catalog/index.ts";
import { ENTRY_COMMANDS, encodeTime, holdsCommands, timeOf } from "../../../src/groups/log/entry-codec.ts";
import * as machine from "../../../src/groups/log/machine-record.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import * as group from "../../../src/groups/peers/frames.ts";
import type { MemberStatus } from "../../../src/groups/peers/member-status-codec.ts";
import { hash, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import { ENTRY_NOOP, type Entry } from "../../../src/raft/index.ts";
import type { IncarnationId, StoreId } from "../../../src/storage/index.ts";
import { SERVICE_CARRIER } from "../../../src/transport/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { HELLO } from "../0.1.0/samples.ts";
import { hex } from "../recordings.ts";
import { byArea, type Constants, exact, framed, growing, mapValues, type Sample } from "../samples.ts";

const id = (name: string) => hash(name) as UniqueId & PeerId & IncarnationId & StoreId;
const [network, incarnation, peer] = [id("network"), id("incarnation"), id("bob")];
const TIME_MS = 1_767_225_600_123;

const STAYING = { isWritingSnapshot: false, isClosing: false, work: "none", expect: 3, votersExpect: 5 } as const;
const status = (more: Partial<MemberStatus>): group.MemberFrame => ({
  type: "status",
  status: { ...HELLO.status, ...STAYING, ...more },
});

const GROUP_FRAMES: Readonly<Record<string, group.MemberFrame>> = {
  status: status({}),
  "status, writing a snapshot": status({ isWritingSnapshot: true, work: "running" }),
  "status, closing": status({ isClosing: true, work: "draining" }),
  "close-verdict": { type: "close-verdict", term: 7, isNeeded: true, isVoter: false },
  "store-time": { type: "store-time", incarnation },
  "last-voters": {
    ...{ type: "last-voters", incarnation, last: { index: 300, term: 7 } },
    voters: [
      { member: memberId(peer, id("store")), name: "orders-0" },
      { member: memberId(id("cyd"), id("other store")), name: "" },
    ],
  },
};

const entry = (kind: Entry["kind"], data: Uint8Array): Entry => ({ index: 1, term: 1, kind, data });
const RECORD = { name: "account", codec: "uint16-LE" };

const LOG = {
  "time entry": exact(
    { timeMs: TIME_MS, holdsCommands: false },
    ({ timeMs }) => encodeTime(timeMs),
    (data) => ({
      timeMs: timeOf(entry(ENTRY_COMMANDS, data)),
      holdsCommands: holdsCommands(entry(ENTRY_COMMANDS, data)),
    }),
  ),
  "no-op, machine record": growing({ ...RECORD, codecBefore: "msgpack/1" }, machine.encodeMachineRecord, (data) =>
    machine.lastMachineIn([entry(ENTRY_NOOP, data)]),
  ),
  "machine record in a snapshot": exact(
    RECORD,
    (record) => Buffer.from(machine.snapshotNameOf(record)),
    (bytes) => machine.recordInSnapshotName(Buffer.from(bytes).toString()),
  ),
};

const SERVER: PeerEntry = {
  ...{ network, id: peer, version: { startMs: TIME_MS, updateMs: TIME_MS + 5 }, name: "orders-0" },
  ...{ addresses: ["10.0.0.1:7000"], tags: [], attributes: {}, groups: [], streams: [], tickets: [] },
  ...{ services: [id("service")], multiplexesServices: true },
};

const VALUE = "\xa3tea";
const JOB = { id: "a", value: VALUE, lane: undefined, priority: 0, dueAtMs: 0, after: [] };
const extras = { attempts: 3, backoffMs: 0, traceparent: "p", tracestate: "s" };

const OPERATIONS: Readonly<Record<string, Operation>> = {
  "add, with extras": queue.addToQueue("jobs", { job: { ...JOB, extras }, replaces: false }, "", 0),
  "schedule, with a limit": queue.takeTime("jobs", { ...JOB, extras: undefined }, true, 9, 5),
  "wake lanes": queue.wakeLanes("jobs", ["k"]),
  "pause for a time": queue.pauseQueueFor("jobs", 1_000),
  unschedule: queue.removeSchedule("jobs", "a"),
  "edit the value": queue.editInQueue("jobs", "a", { type: "value", value: VALUE }, 5),
  "edit the time": queue.editInQueue("jobs", "a", { type: "time", atMs: 9 }, 0),
  unblock: queue.editInQueue("jobs", "a", { type: "unblock" }, 0),
};

/** An operation is recorded as its code, followed by its fields. */
export function operationSample(operation: Operation): Sample {
  const write = (): Uint8Array => {
    const writer = new ByteWriter().u8(operation.code);
    OPERATION_TYPES.of(operation).write(writer, operation);
    return writer.finish();
  };
  return exact(operation, write, (bytes) => OPERATION_TYPES.of(operation).read(new ByteReader(bytes, 1), operation));
}

const JOB_LEASE = exact(
  { history: "9d41c2", worker: "w", token: 812, index: 1, id: "job" },
  (lease) => Buffer.from(encodeJobLease(lease)),
  (bytes) => decodeJobLease(Buffer.from(bytes).toString()),
);

export const SAMPLES = byArea({
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, group.encodeFrame, group.decodeFrame)),
  log: LOG,
  discovery: { "entry of a multiplexing server": exact(SERVER, encodeEntry, (bytes) => decodeEntry(bytes, network)) },
  collections: mapValues(OPERATIONS, operationSample),
  gateway: { "job lease": JOB_LEASE },
});

const session = sessionOf("shop", "a-session");

export const CONSTANTS: Constants = {
  protocols: { "service carrier": SERVICE_CARRIER.protocol },
  "group frames": group.FRAME,
  "recorded names": { long: machine.recordedName("n".repeat(200)), "with a zero": machine.recordedName("a\0b") },
  "gateway ids": {
    session: hex(Buffer.from(session.hash, "latin1")),
    client: session.client,
    worker: workerIdOf("shop", "w"),
    job: jobIdOf(session, 2 * SESSION.callsPerRequest + 1, 37),
  },
};
