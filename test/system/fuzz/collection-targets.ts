import type { Key } from "../../../src/collections/keys.ts";
import {
  CollectionsState,
  collectionsMachine,
  KIND,
  OPERATION_TYPES,
  type Operation,
  type Precondition,
  type Write,
} from "../../../src/collections/state/index.ts";
import { captureState, restoreState } from "../../../src/collections/state/snapshot.ts";
import { writeCodec } from "../../../src/collections/state/write-codec.ts";
import { Rejection } from "../../../src/env/index.ts";
import { runtimeOf } from "../../../src/groups/machine/runtime.ts";
import { UniqueId } from "../../../src/identity/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { RandomOperations } from "../../features/queues/state-operations.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, id, text } from "./target.ts";

const runtime = runtimeOf(collectionsMachine());
const CODEC = writeCodec(OPERATION_TYPES);
const ID = UniqueId.from("fuzzed");
/** Parts of one snapshot, cut at lengths that the bytes before them say. */
const LENGTH_BYTES = 4;

export const collectionTargets: readonly FuzzTarget[] = [
  {
    name: "collections-command",
    make: (chance) => encodeWrite(write(chance)),
    decode: (bytes) => runtime.readCommand(new ByteReader(bytes), bytes.length),
  },
  { name: "collections-snapshot", make: (chance) => encodeSnapshot(state(chance)), decode: decodeSnapshot },
  {
    name: "queue-command",
    make(chance) {
      const random = new RandomOperations(chance, new CollectionsState(OPERATION_TYPES), 3);
      return encodeWrite({
        ...write(chance),
        wallMs: chance.number(),
        operations: chance.list(4, () => random.next()),
      });
    },
    decode(bytes) {
      const command = CODEC.read(new ByteReader(bytes), bytes.length);
      applyInVersion3(new CollectionsState(OPERATION_TYPES), command);
      return command;
    },
  },
  { name: "queue-snapshot", make: (chance) => encodeSnapshot(stateOfQueues(chance)), decode: decodeSnapshot },
  {
    name: "session-command",
    make: (chance) => encodeWrite(sessionWrite(chance)),
    decode(bytes) {
      const command = CODEC.read(new ByteReader(bytes), bytes.length);
      const target = new CollectionsState(OPERATION_TYPES);
      for (let copy = 0; copy < 2; copy++) applyInVersion3(target, command);
      return command;
    },
  },
  { name: "session-snapshot", make: (chance) => encodeSnapshot(stateOfSessions(chance)), decode: decodeSnapshot },
];

/** A renewal, or a call of a session's first or second request. */
function sessionWrite(chance: FuzzRandom): Write {
  const call = chance.pick([0, 1_024, 1_024, 1_025, 1_026, 2_048]);
  const session = { hash: "0123456789abcdef", notAfterMs: chance.number() };
  return { ...write(chance), call, settled: call, first: call, doubtful: [], session };
}

function stateOfSessions(chance: FuzzRandom): CollectionsState {
  const made = new CollectionsState(OPERATION_TYPES);
  for (let count = 0; count < 8; count++) applyInVersion3(made, sessionWrite(chance));
  return made;
}

function encodeSnapshot(captured: CollectionsState): Uint8Array {
  const writer = new ByteWriter();
  for (const part of captureState(captured)) writer.u32(part.length).fixed(part);
  return writer.finish();
}

function decodeSnapshot(bytes: Uint8Array): number {
  const reader = new ByteReader(bytes);
  const parts: Uint8Array[] = [];
  while (reader.remaining >= LENGTH_BYTES) parts.push(reader.fixed(Math.min(reader.u32(), reader.remaining)));
  const restored = restoreState(parts, OPERATION_TYPES);
  // What was accepted can be written again.
  return [...captureState(restored)].length;
}

/** Any error but a `Rejection` would stop the group. */
function applyInVersion3(target: CollectionsState, command: Write): void {
  try {
    target.apply(command, { position: target.position + 1, timeMs: target.timeMs + 1, version: 3 });
  } catch (error) {
    if (!(error instanceof Rejection)) throw error;
  }
}

function stateOfQueues(chance: FuzzRandom): CollectionsState {
  const made = new CollectionsState(OPERATION_TYPES);
  const random = new RandomOperations(chance, made, 3);
  for (let call = 1; call <= 30; call++) {
    const header = {
      client: 1,
      call,
      settled: call - 1,
      doubtful: [],
      first: call,
      isRepeated: false,
      preconditions: [],
    };
    applyInVersion3(made, { ...header, wallMs: random.wallMs, operations: [random.next()] });
  }
  return made;
}

function encodeWrite(command: Write): Uint8Array {
  const writer = new ByteWriter();
  runtime.writeCommand(writer, command);
  return writer.finish();
}

/** A state after some commands. */
function state(chance: FuzzRandom): CollectionsState {
  const machine = runtime.create();
  for (let position = 1; position <= 8; position++) {
    const bytes = encodeWrite(write(chance));
    const command = runtime.readCommand(new ByteReader(bytes), bytes.length);
    const context = { position, index: position, term: 1, timeMs: position, version: 1, random: () => 0 };
    machine.apply(command, { ...context, groupId: ID, networkId: ID });
  }
  return machine.query("state") as CollectionsState;
}

function write(chance: FuzzRandom): Write {
  const call = 10 + chance.below(100);
  return {
    client: 1 + chance.below(3),
    call,
    settled: chance.below(10),
    doubtful: chance.list(3, () => chance.below(10)),
    first: call - chance.below(3),
    isRepeated: chance.isOneIn(2),
    waitMs: chance.isOneIn(2) ? 1 + chance.below(4_000) : undefined,
    preconditions: chance.isOneIn(4) ? chance.list(3, () => precondition(chance)) : [],
    operations: chance.list(6, () => operation(chance)),
  };
}

function key(chance: FuzzRandom): Key {
  return chance.pick([() => text(chance, 6), () => chance.number(), () => -1.5, () => BigInt(chance.number())])();
}

function precondition(chance: FuzzRandom): Precondition {
  const place = { collection: text(chance, 8), position: chance.number() };
  return chance.pick<Precondition>([
    { type: "whole", ...place },
    { type: "key", key: key(chance), ...place },
    { type: "lease", key: key(chance), number: chance.number(), ...place },
    { type: "number", collection: place.collection, key: key(chance), value: chance.number() },
  ]);
}

/** An operation on the one collection of its kind, so that the kinds fit. */
function operation(chance: FuzzRandom): Operation {
  const value = text(chance, 20).replace(/[^\0-\xff]/g, "");
  const values = chance.list(5, () => value);
  const lifetime = chance.pick([undefined, "kept", { ttlMs: chance.below(2 ** 40) }, { leaseMs: 5_000 }]);
  const priority = chance.below(100) / 4;
  const max = chance.pick([0, 1, 5]);
  const own = { key: key(chance), number: chance.below(4) };
  const [kind, fields] = chance.pick<readonly [keyof typeof KIND, object]>([
    ["map", { code: 1, key: own.key, value, lifetime }],
    ["set", { code: 2, key: own.key }],
    ["cell", { code: 3 }],
    ["map", { code: 5, key: own.key, lifetime }],
    ["list", { code: 10, value, lengthMax: max }],
    ["list", { code: 11, isFirst: chance.isOneIn(2) }],
    ["list", { code: 12, start: chance.below(20) - 10, deleteCount: chance.below(5), values, lengthMax: max }],
    ["ranking", { code: 20, key: own.key, value, priority, sizeMax: max }],
    ["ranking", { code: 21, key: own.key, value: chance.pick([undefined, value]), priority }],
    ["ranking", { code: 23, from: priority, below: Number.POSITIVE_INFINITY }],
    ["ranking", { code: 24, isLowest: chance.isOneIn(2) }],
    ["locks", { code: 30, ...own, peer: id(chance), leaseMs: 5_000, permits: 1 + max, mayWait: chance.isOneIn(2) }],
    ["locks", { code: 31, ...own }],
  ]);
  return { kind: KIND[kind], collection: kind, ...fields } as Operation;
}
