// Bytes that were written when collections first had this format. Logs and snapshots on disks hold them, so they have to stay readable.
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  type CollectionsState,
  captureState,
  collectionsMachine,
  KIND,
  OPERATION_TYPES,
  StateBuilder,
  type Write,
} from "../../../src/collections/state/index.ts";
import { writeCodec } from "../../../src/collections/state/write-codec.ts";
import { runtimeOf } from "../../../src/groups/index.ts";
import { encodeWallOffset, wallOffsetIn } from "../../../src/groups/log/wall-offset-record.ts";
import { UniqueId } from "../../../src/identity/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";

const FILE = join(import.meta.dirname, "formats.json");
const ID = UniqueId.from("test");
const VALUE = "\xa3tea";

const map = { kind: KIND.map, collection: "map" };
const list = { kind: KIND.list, collection: "list" };
const ranking = { kind: KIND.ranking, collection: "ranking" };
const locks = { kind: KIND.locks, collection: "locks" };

/** One command for each operation that a log may hold. */
const OPERATIONS: readonly object[] = [
  { ...map, code: 1, key: "a", value: VALUE, lifetime: undefined },
  { ...map, code: 1, key: 1, value: VALUE, lifetime: { ttlMs: 60_000 } },
  { ...map, code: 1, key: -0.5, value: VALUE, lifetime: { leaseMs: 60_000 } },
  { ...map, code: 1, key: 7n, value: VALUE, lifetime: "kept" },
  { ...map, code: 2, key: 7n },
  { ...map, code: 3, collection: "cleared" },
  { ...map, code: 4, key: "sum", by: 2.5, lifetime: undefined },
  { ...map, code: 5, key: "sum", lifetime: { ttlMs: 5_000 } },
  { ...list, code: 10, value: VALUE, lengthMax: 100 },
  { ...list, code: 10, value: VALUE, lengthMax: 100 },
  { ...list, code: 11, isFirst: true },
  { ...list, code: 12, start: -1, deleteCount: 0, values: [VALUE, "\x01"], lengthMax: 100 },
  { ...ranking, code: 20, key: "ada", value: VALUE, priority: 3, sizeMax: 100 },
  { ...ranking, code: 20, key: "bob", value: VALUE, priority: 4, sizeMax: 100 },
  { ...ranking, code: 20, key: "cyd", value: VALUE, priority: 5, sizeMax: 100 },
  { ...ranking, code: 21, key: "ada", value: undefined, priority: -1.5 },
  { ...ranking, code: 22, key: "bob" },
  { ...ranking, code: 23, from: 100, below: Number.POSITIVE_INFINITY },
  { ...ranking, code: 24, isLowest: false },
  { ...locks, code: 30, key: "a", number: 1, peer: ID, leaseMs: 15_000, permits: 1, mayWait: true },
  { ...locks, code: 30, key: "a", number: 2, peer: ID, leaseMs: 15_000, permits: 1, mayWait: true },
  { ...locks, code: 31, key: "b", number: 3 },
  { ...map, code: 32, key: "b" },
  { ...map, code: 33, key: "again", leaseMs: 60_000, value: VALUE },
  { ...map, code: 60, key: "a" },
  { ...map, code: 61, collection: "", id: 78 },
  { ...map, code: 62, collection: "", peer: ID, bytesMax: 1_000_000 },
  { ...map, code: 63, collection: "", number: 5, waitMs: 2_000 },
];

function commandsOf(): readonly string[] {
  const runtime = runtimeOf(collectionsMachine());
  return OPERATIONS.map((operation, at) => {
    const call = at + 1;
    const preconditions = [{ type: "key", collection: "map", key: "absent", position: 0 }];
    const write = {
      client: 77,
      call,
      settled: at,
      doubtful: [],
      first: call,
      isRepeated: false,
      preconditions,
      operations: [operation],
    };
    const writer = new ByteWriter();
    runtime.writeCommand(writer, write as unknown as Write);
    return Buffer.from(writer.finish()).toString("hex");
  });
}

test("commands and snapshots of collections are read as they were first written", () => {
  if (process.env["MOSAIK_UPDATE_SNAPSHOTS"] === "1") record();
  const recorded = JSON.parse(readFileSync(FILE, "utf8")) as {
    commands: readonly string[];
    snapshot: readonly string[];
  };
  deepEqual(commandsOf(), recorded.commands);
  const applied = apply(recorded.commands);
  deepEqual(applied.snapshot, recorded.snapshot);
  const restored = runtimeOf(collectionsMachine()).create();
  restored.restore?.(
    recorded.snapshot.map((part) => new Uint8Array(Buffer.from(part, "hex"))),
    1,
  );
  const state = restored.query("state") as CollectionsState;
  deepEqual(
    [...state.all].map(({ name, size }) => [name, size]),
    [...applied.state.all].map(({ name, size }) => [name, size]),
  );
  equal(state.bytes, applied.state.bytes);
});

test("the write of a cache keeps the bytes that 0.3.0 gave it", () => {
  const codec = writeCodec(OPERATION_TYPES);
  const bytes = Buffer.from("4d010100000000010601036d6170000161040504a37465618008", "hex");
  const write = codec.read(new ByteReader(bytes), bytes.length);
  deepEqual(write.operations, [
    { ...map, code: 6, key: "a", value: VALUE, lifetime: { expiresAt: 5 }, budgetBytes: 1_024 },
  ]);
  const writer = new ByteWriter();
  codec.write(writer, write);
  deepEqual(Buffer.from(writer.finish()), bytes);
});

test("the operations of version 4 keep their bytes", () => {
  const codec = writeCodec(OPERATION_TYPES);
  const head = "4d01010000000001";
  const recorded = {
    "5001036d617002612f": { ...map, code: 80, prefix: "a/" },
    "5101036d6170020001610107": { ...map, code: 81, keys: ["a", 7] },
    "5201036d61700001610004a3746561": { ...map, code: 82, key: "a", value: VALUE, lifetime: undefined },
    "53060772616e6b696e670001614004000000000000640104a3746561": {
      ...ranking,
      code: 83,
      key: "a",
      by: 2.5,
      value: VALUE,
      sizeMax: 100,
    },
  };
  for (const [hex, operation] of Object.entries(recorded)) {
    const bytes = Buffer.from(head + hex, "hex");
    const write = codec.read(new ByteReader(bytes), bytes.length);
    deepEqual(write.operations, [operation]);
    const writer = new ByteWriter();
    codec.write(writer, write);
    deepEqual(Buffer.from(writer.finish()), bytes);
  }
});

test("version 7 keeps the bytes of a time to live, and of the leader's clock in the log and in a snapshot", () => {
  const codec = writeCodec(OPERATION_TYPES);
  const bytes = Buffer.from("4d010100000000010101036d617000016106e80704a3746561", "hex");
  const write = codec.read(new ByteReader(bytes), bytes.length);
  deepEqual(write.operations, [
    { ...map, code: 1, key: "a", value: VALUE, lifetime: { ttlMs: 1_000, onWallClock: true } },
  ]);
  const writer = new ByteWriter();
  codec.write(writer, write);
  deepEqual(Buffer.from(writer.finish()), bytes);
  for (const [hex, offsetMs] of Object.entries({ "00e807": 1_000, "01e807": -1_000 })) {
    const [data, part] = [Buffer.from(`0b${hex}`, "hex"), Buffer.from(`07${hex}`, "hex")];
    deepEqual(Buffer.from(encodeWallOffset(offsetMs)), data);
    equal(wallOffsetIn({ index: 1, term: 1, kind: 0, data }), offsetMs);
    const builder = new StateBuilder(OPERATION_TYPES);
    builder.add(part);
    const state = builder.take();
    deepEqual(Buffer.from([...captureState(state)][1] ?? []), part);
    state.apply(write, { position: 1, timeMs: 5_000, version: 7 });
    deepEqual(Object([...(state.find("map")?.items() ?? [])][0]).lifetime, { expiresAt: 6_000 + offsetMs });
  }
});

function apply(commands: readonly string[]): {
  readonly state: CollectionsState;
  readonly snapshot: readonly string[];
} {
  const runtime = runtimeOf(collectionsMachine());
  const machine = runtime.create();
  for (const [at, command] of commands.entries()) {
    const bytes = new Uint8Array(Buffer.from(command, "hex"));
    const position = at + 1;
    const context = {
      position,
      index: position,
      term: 1,
      timeMs: 1_000_000 + at,
      version: 1,
      groupId: ID,
      networkId: ID,
    };
    const outcome = machine.apply(runtime.readCommand(new ByteReader(bytes), bytes.length), {
      ...context,
      random: () => 0,
    });
    equal(outcome.type, "applied");
  }
  const parts = [...(machine.snapshot?.(1) ?? [])] as Uint8Array[];
  return {
    state: machine.query("state") as CollectionsState,
    snapshot: parts.map((part) => Buffer.from(part).toString("hex")),
  };
}

function record(): void {
  const commands = commandsOf();
  writeFileSync(FILE, `${JSON.stringify({ commands, snapshot: apply(commands).snapshot }, undefined, 2)}\n`);
}
