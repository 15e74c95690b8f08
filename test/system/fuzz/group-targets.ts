import { defineMachine } from "../../../src/groups/index.ts";
import {
  decodeConfiguration,
  decodeGenesis,
  decodeRun,
  decodeSession,
  decodeSessionEnd,
  decodeVersion,
  encodeConfiguration,
  encodeGenesis,
  encodeRun,
  encodeSession,
  encodeSessionEnd,
  encodeVersion,
} from "../../../src/groups/log/entry-codec.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import { SessionTable } from "../../../src/groups/log/session-table.ts";
import { encodeSessions } from "../../../src/groups/log/session-table-codec.ts";
import type { Support } from "../../../src/groups/log/version-agreement.ts";
import { PlainStateBuilder, plainChunks } from "../../../src/groups/machine/plain/plain-chunks.ts";
import { runtimeOf } from "../../../src/groups/machine/runtime.ts";
import {
  chunksOf,
  type Digest,
  HASH_BYTES,
  type SnapshotOffer,
  type ThrownCommand,
} from "../../../src/groups/peers/frame-codecs.ts";
import {
  decodeFrame,
  decodeHello,
  encodeHello,
  MEMBER_FRAMES,
  type MemberFrame,
} from "../../../src/groups/peers/frames.ts";
import type { StoreHistory } from "../../../src/groups/peers/known-stores.ts";
import type { MemberStatus } from "../../../src/groups/peers/member-status-codec.ts";
import { readEntries, readMessage, writeEntries, writeMessage } from "../../../src/groups/peers/raft-codec.ts";
import type { FormerIncarnation } from "../../../src/groups/replica/snapshot-format.ts";
import { encodeSnapshot, SnapshotDecoder } from "../../../src/groups/replica/snapshot-format.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import type { Entry, LogPosition, MemberId, RaftMessage } from "../../../src/raft/index.ts";
import type { IncarnationId, StoreId } from "../../../src/storage/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { decodeSessions } from "../../features/groups/decode-sessions.ts";
import { batchOf, decodeCommand, encodeCommand } from "../../support/groups/fixtures.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type CustomValues, tableTarget } from "./table-targets.ts";
import { type FuzzTarget, id, text } from "./target.ts";

const Machine = defineMachine("fuzzed", { state: () => ({}), commands: { put: () => 1, drop: () => 2 } });
const runtime = runtimeOf(Machine);
const writer = new ByteWriter();

/** Values for the hand-written fields of `MEMBER_FRAMES`. */
export const MEMBER_VALUES: CustomValues = {
  status,
  support,
  thrown,
  digests,
  "snapshot-offer": snapshotOffer,
  genesis: (chance) => ({ index: 1, term: 1, kind: 1, data: chance.bytes(chance.size(200)) }),
  raft: (chance) => ({ binding: chance.bytes(8), messages: chance.list(6, () => message(chance)) }),
  "shared-raft": (chance) => ({
    group: id(chance),
    binding: chance.bytes(8),
    messages: chance.list(6, () => message(chance)),
  }),
  beat: (chance) => beatFrame(chance, position(chance)),
  commands: (chance) => ({
    session: chance.number(),
    batches: chance.list(4, () => ({ number: chance.number(), ...batchOf(commands(chance)) })),
  }),
  entries: (chance) => {
    const prev = position(chance);
    return { incarnation: incarnation(chance), prev, entries: entries(chance, prev), commit: chance.number() };
  },
  places: (chance) => chance.list(6, () => ({ index: chance.number(), ordinal: chance.number() })),
  "removal-reply": (chance) => ({
    voter: members(chance)[0],
    answer: chance.pick(["due", "answers", "needed", "heard-lately", "not-allowed"]),
    waitMs: chance.number(),
  }),
};

export const groupTargets: readonly FuzzTarget[] = [
  {
    name: "bond-hello",
    make: (chance) =>
      encodeHello({
        group: id(chance),
        proof: chance.bytes(chance.pick([0, 32])),
        machine: { name: text(chance, 40), version: chance.number(), codec: "msgpack/1" },
        openings: openings(chance),
        status: status(chance),
      }),
    decode: decodeHello,
  },
  tableTarget("bond-frame", MEMBER_FRAMES, decodeFrame, MEMBER_VALUES),
  {
    name: "genesis",
    make: (chance) =>
      encodeGenesis({ incarnation: incarnation(chance), timeMs: chance.number(), voters: members(chance) }),
    decode: decodeGenesis,
  },
  {
    name: "configuration",
    make: (chance) => encodeConfiguration(members(chance)),
    decode: decodeConfiguration,
  },
  {
    name: "session",
    make: (chance) => encodeSession(sessionKey(chance), id(chance) as PeerId),
    decode: decodeSession,
  },
  {
    name: "session-end",
    make: (chance) =>
      encodeSessionEnd([chance.below(100), 100 + chance.below(100), 200 + Math.floor(chance.number() / 2)]),
    decode: decodeSessionEnd,
  },
  { name: "version", make: (chance) => encodeVersion(support(chance)), decode: decodeVersion },
  {
    name: "session-table",
    make: (chance) => Buffer.concat([...encodeSessions(sessions(chance))]),
    decode: decodeSessions,
  },
  {
    name: "run",
    make: (chance) =>
      encodeRun({
        session: chance.number(),
        number: chance.number(),
        timeMs: chance.number(),
        batches: [batchOf(commands(chance)), batchOf(commands(chance))],
      }),
    decode: decodeRun,
  },
  {
    name: "command",
    make: (chance) => encodeCommand(runtime, { [chance.pick(["put", "drop"])]: text(chance, 20) }),
    decode: (bytes) => decodeCommand(runtime, bytes),
  },
  {
    name: "snapshot",
    make: (chance) => {
      const sessions = new SessionTable();
      const facts = {
        incarnation: incarnation(chance),
        position: chance.number(),
        timeMs: chance.number(),
        openIndex: chance.number(),
        establishedIndex: chance.number(),
        machine: { name: text(chance, 20), version: chance.number() },
        agreed: chance.isOneIn(2) ? { format: 1, version: chance.number(), commands: ["drop", "put"] } : undefined,
        origins: origins(chance),
      };
      const state = {
        table: new Map(chance.list(4, () => [text(chance, 8), chance.number()])),
        list: [chance.number()],
      };
      return Buffer.concat([...encodeSnapshot(facts, sessions, plainChunks(state))]);
    },
    decode: (bytes) => {
      const decoder = new SnapshotDecoder(new PlainStateBuilder());
      decoder.push(bytes.subarray(0, 40));
      decoder.push(bytes.subarray(40));
      return decoder.end();
    },
  },
  {
    name: "raft-message",
    make: (chance) => {
      writeMessage(writer, message(chance));
      return writer.finish();
    },
    decode: (bytes) => readMessage(new ByteReader(bytes)),
  },
  {
    name: "raft-entries",
    make: (chance) => {
      writeEntries(writer, entries(chance, { index: 0, term: 0 }));
      return writer.finish();
    },
    decode: (bytes) => readEntries(new ByteReader(bytes), { index: 7, term: 2 }),
  },
];

function message(chance: FuzzRandom): RaftMessage {
  const term = chance.number();
  const prev = position(chance);
  const makers: readonly (() => RaftMessage)[] = [
    () => ({ type: "pre-vote", term, last: prev }),
    () => ({ type: "vote", term, last: prev, isTransfer: chance.isOneIn(2) }),
    () => ({ type: "pre-vote-reply", term, granted: chance.isOneIn(2) }),
    () => ({ type: "vote-reply", term, granted: chance.isOneIn(2) }),
    () => ({
      type: "append",
      term,
      prev,
      commit: chance.number(),
      round: chance.number(),
      entries: entries(chance, prev),
    }),
    () => ({ type: "append-reply", term, round: chance.number(), index: chance.number(), conflict: prev }),
    () => ({ type: "append-reply", term, round: chance.number(), index: chance.number(), conflict: undefined }),
    () => ({ type: "timeout-now", term }),
    () => ({ type: "heartbeat", term, round: chance.number() }),
    () => ({ type: "heartbeat-reply", term, round: chance.number() }),
    () => ({ type: "snapshot", term, place: prev, round: chance.number() }),
  ];
  return chance.pick(makers)();
}

function openings(chance: FuzzRandom): StoreHistory {
  const ids = chance.list(64, () => sessionKey(chance));
  return { count: ids.length === 0 ? 0 : ids.length + chance.below(1000), ids };
}

function snapshotOffer(chance: FuzzRandom): SnapshotOffer {
  const bytes = 1 + chance.size(600_000);
  const hashes = chance.bytes(HASH_BYTES * chunksOf(bytes));
  return { ...position(chance), configuration: chance.bytes(chance.size(200)), bytes, hashes };
}

function thrown(chance: FuzzRandom): ThrownCommand[] {
  return chance.list(4, () => {
    // A fixed stack keeps the inputs of a seed the same in every checkout.
    const cause = Object.assign(new Error(chance.pick(["no", text(chance, 20)])), { stack: text(chance, 40) });
    return { index: chance.number(), ordinal: chance.number(), cause };
  });
}

function digests(chance: FuzzRandom): Digest[] {
  return chance
    .list(6, () => ({ position: chance.number(), isState: chance.isOneIn(2), digest: chance.uint32() }))
    .sort((a, b) => a.position - b.position);
}

function status(chance: FuzzRandom): MemberStatus {
  const isFree = chance.isOneIn(3);
  return {
    storeId: id(chance) as StoreId,
    incarnation: isFree ? undefined : incarnation(chance),
    role: isFree ? "free" : chance.pick(["voter", "non-voter"]),
    isOpen: chance.isOneIn(2),
    canVote: chance.isOneIn(2),
    isServing: chance.isOneIn(2),
    term: chance.number(),
    leader: chance.isOneIn(2) ? (id(chance) as PeerId) : undefined,
    position: chance.number(),
    index: chance.number(),
    isLeaving: chance.isOneIn(2),
    isReluctant: chance.isOneIn(2),
    isFull: chance.isOneIn(2),
    isVolatile: chance.isOneIn(2),
    neverLeads: chance.isOneIn(2),
    left: chance.list(8, () => incarnation(chance)),
    last: { index: chance.number(), term: chance.number() },
    origins: origins(chance),
    distance: chance.below(17),
    isRestoring: isFree && chance.isOneIn(4),
    isUnfit: chance.isOneIn(4),
    rules: chance.below(8),
    reachesVoters: chance.isOneIn(2),
    ...(chance.isOneIn(2) && appendedStatus(chance)),
  };
}

/** The fields that later versions have appended. Each is written only after those before it. */
function appendedStatus(chance: FuzzRandom): Partial<MemberStatus> {
  const flags = { isAgeExact: chance.isOneIn(2), hasAnswered: chance.isOneIn(2), isYielding: chance.isOneIn(2) };
  return {
    isClosing: chance.isOneIn(2),
    work: chance.pick(["none", "running", "draining"]),
    expect: chance.below(8),
    votersExpect: chance.below(8),
    precedence: { ...flags, ageMs: chance.below(100_000), senior: undefined, gaveWay: undefined },
    ordinal: chance.isOneIn(2) ? "none" : chance.number(),
    oldestObserver: { peer: id(chance) as PeerId, format: chance.number(), version: chance.number() },
  };
}

function origins(chance: FuzzRandom): FormerIncarnation[] {
  return chance.list(3, () => ({
    incarnation: incarnation(chance),
    last: { index: chance.number(), term: chance.number() },
    position: chance.number(),
  }));
}

function entries(chance: FuzzRandom, prev: LogPosition): Entry[] {
  let { index, term } = prev;
  return chance.list(6, () => {
    term += chance.below(2);
    index++;
    return { index, term, kind: chance.below(5), data: chance.bytes(chance.size(60)) };
  });
}

function position(chance: FuzzRandom): LogPosition {
  return { index: chance.below(2 ** chance.below(50)), term: chance.below(2 ** chance.below(50)) };
}

function members(chance: FuzzRandom): MemberId[] {
  const peers = new Set(Array.from({ length: 1 + chance.below(4) }, () => id(chance) as PeerId));
  return [...peers].map((peer) => memberId(peer, id(chance) as StoreId));
}

function commands(chance: FuzzRandom): Uint8Array[] {
  return [chance.bytes(chance.size(40)), ...chance.list(5, () => chance.bytes(chance.size(40)))];
}

function incarnation(chance: FuzzRandom): IncarnationId {
  return id(chance) as IncarnationId;
}

function support(chance: FuzzRandom): Support {
  const commands = new Set(chance.list(5, () => `c${text(chance, 10)}`));
  return { format: chance.number(), version: chance.number(), commands: [...commands].sort() };
}

export function sessions(chance: FuzzRandom): SessionTable {
  const table = new SessionTable();
  let index = 0;
  for (let count = chance.below(4); count > 0; count--) {
    index += 1 + chance.below(1000);
    table.begin(index, sessionKey(chance), id(chance) as PeerId);
    for (let number = 1; number <= chance.below(40); number++) {
      table.admit(index, number);
      table.recordPosition(index, number, 1 + chance.below(1000), chance.isOneIn(4));
    }
    if (chance.isOneIn(3)) table.end(index);
  }
  return table;
}

function sessionKey(chance: FuzzRandom): string {
  return Buffer.from(chance.bytes(16)).toString("hex");
}

function beatFrame(chance: FuzzRandom, last: LogPosition): MemberFrame {
  const changes = chance.list(4, () => {
    const seat = { since: chance.number(), seat: chance.number() };
    if (chance.isOneIn(2)) return { ...seat, type: chance.pick(["release", "leave"] as const) };
    return { ...seat, type: "offer" as const, offer: { group: id(chance), binding: chance.bytes(8), last } };
  });
  const [from, to, number, echo] = [1 + chance.below(1_000), chance.number(), chance.number(), chance.number()];
  return { type: "beat", from, to, number, echo, wantsReply: chance.isOneIn(2), changes };
}
