import type { CommandBatch } from "../../../src/groups/log/batch-codec.ts";
import type { SessionRecord } from "../../../src/groups/log/session-table.ts";
import type { Support } from "../../../src/groups/log/version-agreement.ts";
import type { MemberFrame, MemberHello } from "../../../src/groups/peers/frames.ts";
import type { MemberStatus } from "../../../src/groups/peers/member-status-codec.ts";
import { hash, type PeerId, type UniqueId } from "../../../src/identity/index.ts";
import type { Entry, LogPosition, MemberId, RaftMessage } from "../../../src/raft/index.ts";
import type { IncarnationId, StoreId } from "../../../src/storage/index.ts";

// One value for each message of 0.1.0. `record.ts` has that build write them down; `messages.test.ts` has this one do the same.

type Id = UniqueId & PeerId & StoreId & IncarnationId;
const id = (name: string): Id => hash(name) as Id;
const member = (name: string): MemberId => `${id(name)}/${id(`store of ${name}`)}` as MemberId;
const bytes = (...values: readonly number[]): Uint8Array => Uint8Array.from(values);
const at = (index: number, term: number): LogPosition => ({ index, term });
const entry = (index: number, term: number, kind: number, data: Uint8Array): Entry => ({ index, term, kind, data });
const SESSION_KEY = "00112233445566778899aabbccddeeff";

/** Two commands, of one and of three bytes, each after its length. */
export const BATCH: CommandBatch = { count: 2, bytes: bytes(1, 7, 3, 8, 9, 10), start: 0, end: 6 };
export const SUPPORT: Support = { format: 1, version: 300, commands: ["add", "multiply"] };
export const VOTERS = [member("ada"), member("bob"), member("cyd")] as const;

const FREE: MemberStatus = {
  storeId: id("store of ada"),
  incarnation: undefined,
  role: "free",
  isOpen: false,
  canVote: true,
  isServing: false,
  isLeaving: false,
  isReluctant: false,
  isFull: false,
  isVolatile: false,
  neverLeads: false,
  isRestoring: false,
  isUnfit: false,
  rules: 0,
  reachesVoters: false,
  term: 0,
  leader: undefined,
  position: 0,
  index: 0,
  left: [],
  last: at(0, 0),
  origins: [],
  distance: 16,
};
const LEADER: MemberStatus = {
  ...FREE,
  incarnation: id("incarnation"),
  role: "voter",
  isOpen: true,
  isServing: true,
  isReluctant: true,
  term: 7,
  leader: id("ada"),
  position: 70_000,
  index: 70_123,
  left: [id("left")],
  last: at(70_124, 7),
  origins: [{ incarnation: id("origin"), last: at(900, 3), position: 800 }],
  distance: 0,
};

export const HELLO: MemberHello = {
  group: id("group"),
  proof: new Uint8Array(32).fill(5),
  machine: { name: "stock", version: 2, codec: "msgpack/1" },
  openings: { count: 9, ids: [SESSION_KEY, "ff".repeat(16)] },
  status: LEADER,
};

const MESSAGES: readonly RaftMessage[] = [
  { type: "pre-vote", term: 8, last: at(9, 7) },
  { type: "pre-vote-reply", term: 8, granted: true },
  { type: "vote", term: 8, last: at(9, 7), isTransfer: true },
  { type: "vote-reply", term: 8, granted: false },
  {
    type: "append",
    term: 8,
    prev: at(9, 7),
    commit: 9,
    round: 3,
    entries: [entry(10, 8, 0, bytes()), entry(11, 8, 4, bytes(1, 2))],
  },
  { type: "append-reply", term: 8, round: 3, conflict: undefined, index: 11 },
  { type: "append-reply", term: 8, round: 3, conflict: at(4, 2), index: 11 },
  { type: "timeout-now", term: 8 },
  { type: "snapshot", term: 8, place: at(5, 6), round: 4 },
];

const bound = { incarnation: id("incarnation") };

/** By name; each kind at least once. */
export const FRAMES: Readonly<Record<string, MemberFrame>> = {
  "status, free": { type: "status", status: FREE },
  "status, leader": { type: "status", status: LEADER },
  genesis: { type: "genesis", entry: entry(1, 1, 1, bytes(1, 2, 3)) },
  raft: { type: "raft", binding: bytes(1, 2, 3, 4, 5, 6, 7, 8), messages: MESSAGES },
  "open-session": { type: "open-session", key: SESSION_KEY },
  commands: { type: "commands", session: 12, batches: [{ number: 300, ...BATCH }] },
  "commands-refused": { type: "commands-refused", session: 12, expected: 300 },
  read: { type: "read", request: 5 },
  "read-reply": { type: "read-reply", request: 5, index: 70_123 },
  "read-reply, not confirmed": { type: "read-reply", request: 6, index: undefined },
  fetch: { type: "fetch", ...bound, after: at(9, 7), commit: 8 },
  entries: {
    type: "entries",
    ...bound,
    prev: at(9, 7),
    entries: [entry(10, 8, 0, bytes()), entry(11, 9, 4, bytes(1))],
    commit: 11,
  },
  dissolve: { type: "dissolve", ...bound },
  released: { type: "released", ...bound },
  transfer: { type: "transfer", to: id("bob") },
  "transfer, to anybody": { type: "transfer", to: undefined },
  "close-session": { type: "close-session", key: SESSION_KEY },
  machine: { type: "machine", support: SUPPORT },
  "commands-unsupported": { type: "commands-unsupported", session: 12, number: 3, members: [id("bob"), id("cyd")] },
  "fetch-refused": { type: "fetch-refused", ...bound },
  "log-begins": { type: "log-begins", ...bound, index: 64 },
  "snapshot-ask": { type: "snapshot-ask", ...bound, index: 64 },
  "snapshot-offer": {
    type: "snapshot-offer",
    ...bound,
    snapshot: { index: 64, term: 3, configuration: bytes(1, 1), bytes: 300_000, hashes: new Uint8Array(64).fill(4) },
  },
  "snapshot-fetch": { type: "snapshot-fetch", ...bound, index: 64, chunk: 1 },
  "snapshot-chunk": { type: "snapshot-chunk", ...bound, index: 64, chunk: 1, data: bytes(1, 2, 3) },
};

type EntryCodec = typeof import("../../../src/groups/log/entry-codec.ts");

/** How each kind of entry is written and read. */
export const ENTRIES: Readonly<
  Record<
    string,
    {
      readonly value: unknown;
      write(codec: EntryCodec): Uint8Array;
      read(codec: EntryCodec, data: Uint8Array): unknown;
    }
  >
> = {
  genesis: sample(
    { incarnation: id("incarnation"), timeMs: 1_766_000_000_000, voters: VOTERS },
    (codec, value) => codec.encodeGenesis(value),
    (codec, data) => codec.decodeGenesis(data),
  ),
  open: sample(
    bytes(1),
    (codec) => codec.encodeOpen(),
    (_, data) => data,
  ),
  session: sample(
    { key: SESSION_KEY, owner: id("bob") },
    (codec, { key, owner }) => codec.encodeSession(key, owner),
    (codec, data) => codec.decodeSession(data),
  ),
  commands: sample(
    { session: 5, number: 128, timeMs: 1_766_000_000_123, batches: [{ count: 2, commands: [[7], [8, 9, 10]] }] },
    (codec, value) => codec.encodeRun({ ...value, batches: [BATCH] }),
    (codec, data) => {
      const run = codec.decodeRun(data);
      return { ...run, batches: run.batches.map((batch) => ({ count: batch.count, commands: commandsOf(batch) })) };
    },
  ),
  configuration: sample(
    VOTERS.slice(0, 2),
    (codec, value) => codec.encodeConfiguration(value),
    (codec, data) => codec.decodeConfiguration(data),
  ),
  "session end": sample(
    [5, 400],
    (codec, value) => codec.encodeSessionEnd(value),
    (codec, data) => codec.decodeSessionEnd(data),
  ),
  version: sample(
    SUPPORT,
    (codec, value) => codec.encodeVersion(value),
    (codec, data) => codec.decodeVersion(data),
  ),
};

function sample<T>(
  value: T,
  write: (codec: EntryCodec, value: T) => Uint8Array,
  read: (codec: EntryCodec, data: Uint8Array) => unknown,
) {
  return { value, write: (codec: EntryCodec) => write(codec, value), read };
}

/** Of less than 128 bytes each. */
function commandsOf({ bytes: all, start, end }: CommandBatch): number[][] {
  const commands: number[][] = [];
  for (let from = start; from < end; from += 1 + (all[from] as number)) {
    commands.push([...all.subarray(from + 1, from + 1 + (all[from] as number))]);
  }
  return commands;
}

/** What a replica of 0.1.0 has in its snapshot. */
export const SNAPSHOT = {
  facts: {
    incarnation: id("incarnation"),
    position: 70_000,
    timeMs: 1_766_000_000_123,
    openIndex: 2,
    establishedIndex: 3,
    origins: LEADER.origins,
    agreed: SUPPORT,
    machine: { name: "stock", version: 300 },
  },
  /** Open ones, then ended ones. */
  sessions: {
    open: [[5, { key: SESSION_KEY, owner: id("bob"), last: 3, recent: [10, -11, 12] }]] as [number, SessionRecord][],
    ended: [[4, { key: "ab".repeat(16), owner: id("cyd"), last: 1, recent: [9] }]] as [number, SessionRecord][],
  },
  chunks: [{ type: "record" }, [["apples", 3]], "text", bytes(1, 2), 12n],
};

/** Its bytes, as a build writes them. */
export function snapshotOf(
  { facts, sessions, chunks }: typeof SNAPSHOT,
  { encodeSnapshot }: Pick<typeof import("../../../src/groups/replica/snapshot-format.ts"), "encodeSnapshot">,
  { SessionTable }: Pick<typeof import("../../../src/groups/log/session-table.ts"), "SessionTable">,
): Uint8Array {
  const table = new SessionTable({ open: new Map(sessions.open), ended: new Map(sessions.ended) });
  return Buffer.concat([...encodeSnapshot(facts, table, chunks)]);
}
