import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import {
  addToKey,
  type CollectionsState,
  clearKeys,
  collectionsMachine,
  deleteKey,
  KIND,
  type LifetimeChange,
  OPERATION_TYPES,
  OPERATIONS,
  type Operation,
  putKey,
  RepeatEncoder,
  setBound,
  touchKey,
  type Write,
} from "../../../src/collections/state/index.ts";
import type { OperationType } from "../../../src/collections/state/operation-type.ts";
import { OperationTypes } from "../../../src/collections/state/write-codec.ts";
import { runtimeOf } from "../../../src/groups/index.ts";
import {
  ENTRY_COMMANDS,
  ENTRY_GENESIS,
  ENTRY_OPEN,
  ENTRY_SESSION,
  ENTRY_VERSION,
  encodeGenesis,
  encodeOpen,
  encodeRun,
  encodeSession,
  encodeVersion,
} from "../../../src/groups/log/entry-codec.ts";
import { memberId } from "../../../src/groups/log/member-id.ts";
import { type AppliedBatch, Replica, type ReplicaEvents, repeatAt } from "../../../src/groups/replica/replica.ts";
import { UniqueId } from "../../../src/identity/index.ts";
import { ByteWriter } from "../../../src/wire/index.ts";
import { batchOf } from "../../support/groups/fixtures.ts";
import { incarnation, peer, store } from "../../support/groups/kit.ts";
import fc from "../../support/property.ts";
import { encoded } from "./replicas.ts";

const ID = UniqueId.from("test");
const SESSION = 4;
const CLIENT = 2 ** 47;

function encode(write: Pick<Write, "call" | "settled" | "operations"> & Partial<Write>) {
  const writer = new ByteWriter();
  const whole = { client: CLIENT, doubtful: [], first: write.call, isRepeated: false, preconditions: [], ...write };
  runtimeOf(collectionsMachine()).writeCommand(writer, whole);
  return writer.finish();
}

/** A replica, and what it reported. One that is watched applies every command by itself. */
class Member {
  outcomes: unknown[] = [];
  readonly replica: Replica;
  repeated = 0;
  #index = 0;
  #number = 1;
  #timeMs = 1_000;

  constructor({ isWatched = false, version = 2, types = OPERATION_TYPES }) {
    const runtime = runtimeOf(collectionsMachine(types));
    const onBatch = ({ number, position, outcomes: [one] }: AppliedBatch) =>
      this.outcomes.push([number, position, one?.type === "failed" ? one.failed.ordinal : one]);
    const events: ReplicaEvents = {
      onBatch,
      onRepeats: (repeats) => {
        this.repeated += repeats.results.length;
        for (const at of repeats.results.keys()) onBatch(repeatAt(repeats, at));
      },
      isWatched: () => isWatched,
      onSession() {},
      onSessionEnd() {},
      onFailure() {},
    };
    this.replica = new Replica({ runtime, groupId: ID, networkId: ID, events });
    const voters = [memberId(peer("ada"), store("ada"))];
    this.#apply(ENTRY_GENESIS, encodeGenesis({ incarnation: incarnation("x"), timeMs: 1, voters }));
    this.#apply(ENTRY_OPEN, encodeOpen());
    this.#apply(ENTRY_OPEN, encodeOpen());
    this.#apply(ENTRY_SESSION, encodeSession("0a".repeat(16), peer("ada")));
    this.#apply(ENTRY_VERSION, encodeVersion({ format: 2, version, commands: types.commands }));
    this.state.changes = [];
  }

  get state() {
    return this.replica.query("state") as CollectionsState;
  }

  run(commands: readonly Uint8Array[], afterMs = 0) {
    this.#timeMs += afterMs;
    const batches = commands.map((command) => batchOf([command]));
    const run = { session: SESSION, number: this.#number, timeMs: this.#timeMs, batches };
    this.#number += batches.length;
    this.#apply(ENTRY_COMMANDS, encodeRun(run));
  }

  /** All that callers, watchers and other members can see. */
  get seen() {
    const { outcomes, replica, state } = this;
    const snapshot = Buffer.concat([...(replica.encodeSnapshot() ?? [])]).toString("hex");
    const due = [state.schedule, state.deadlines].map(({ size, nextMs }) => [size, nextMs]);
    return { outcomes, snapshot, due, bytes: state.bytes, changes: state.changes, damage: replica.damage };
  }

  #apply(kind: number, data: Uint8Array) {
    this.replica.apply({ index: ++this.#index, term: 1, kind, data });
  }
}

const rarely = <const U, R>(usual: U, rare: fc.Arbitrary<R>) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 20 }, rare);
const key = fc.constantFrom("a", "b", "ü", 1, -0.5, 7n);
const value = fc.constantFrom(1, 2 ** 53 - 2, "text", { a: [1] }, "long ".repeat(90)).map(encoded);
const lifetime = fc.constantFrom<LifetimeChange>(
  undefined,
  undefined,
  "kept",
  { ttlMs: 10 },
  { expiresAt: 50 },
  { leaseMs: 10 },
);
const place = fc.tuple(rarely(KIND.map, fc.constant(KIND.set)), rarely("one", fc.constantFrom("two", "drei ✓")));
const operation = fc.oneof(
  { weight: 6, arbitrary: fc.tuple(place, key, value, lifetime).map(([at, ...rest]) => putKey(...at, ...rest)) },
  { weight: 2, arbitrary: fc.tuple(place, key).map(([at, ...rest]) => deleteKey(...at, ...rest)) },
  { weight: 3, arbitrary: fc.tuple(place, key, lifetime).map(([at, ...rest]) => addToKey(...at, 1, ...rest)) },
  { weight: 2, arbitrary: fc.tuple(place, key, lifetime).map(([at, ...rest]) => touchKey(...at, ...rest)) },
);
const other = fc.constantFrom<Partial<Write>>(
  { operations: [] },
  { operations: [clearKeys(KIND.map, "one")] },
  { operations: [setBound(peer("ada"), 2_000)] },
  { operations: [setBound(peer("ada"), 1_000_000)] },
  { client: 5 },
  { wallMs: 60 },
  { waitMs: 700 },
  { settled: 0 },
  { first: 1 },
  { doubtful: [1] },
  // A repeated conflict puts the call in the line, where it delays other writes to the key.
  { client: 5, isRepeated: true, preconditions: [{ type: "key", collection: "one", key: "a", position: 999 }] },
);
interface Entry {
  afterMs: number;
  wallMs: number | undefined;
  writes: [Operation, Partial<Write>][];
}
const entries: fc.Arbitrary<Entry[]> = fc.array(
  fc.record({
    afterMs: fc.constantFrom(0, 5, 20, 2_000),
    wallMs: fc.constantFrom(undefined, 40, 60),
    writes: fc.array(fc.tuple(operation, rarely({}, other)), { minLength: 1, maxLength: 45, size: "max" }),
  }),
  { minLength: 1, maxLength: 5 },
);

/** @param change - may damage the commands of an entry */
function compare(all: Entry[], version: number, change = (commands: Uint8Array[]) => commands) {
  const [fast, slow] = [new Member({ version }), new Member({ version, isWatched: true })];
  let call = 1;
  for (const { afterMs, wallMs, writes } of all) {
    const commands = writes.map(([one, more]) =>
      encode({ call: ++call, settled: Math.max(0, call - 4), wallMs, operations: [one], ...more }),
    );
    for (const member of [fast, slow]) member.run(change(commands), afterMs);
    deepEqual(fast.seen, slow.seen);
  }
  equal(slow.repeated, 0);
  return fast.repeated;
}

test("commands that are applied as repeats have exactly the effects that they have one by one", () => {
  let repeated = 0;
  const property = fc.property(entries, rarely(2, fc.constant(1)), (all, version) => {
    repeated += compare(all, version);
  });
  fc.assert(property, { numRuns: 150 });
  ok(repeated > 2_000, `only ${repeated} commands were repeats`);
});

test("a damaged command among repeats has the effects that it has by itself", () => {
  const damage = fc.record({ command: fc.nat(), at: fc.nat(), byte: fc.nat(255), isCut: fc.boolean() });
  const property = fc.property(entries, damage, (all, { command, at, byte, isCut }) => {
    compare(all.slice(0, 1), 2, (commands) => {
      const hit = commands[command % commands.length] as Uint8Array;
      const offset = at % hit.length;
      return commands.with(command % commands.length, isCut ? hit.subarray(0, offset) : hit.with(offset, byte));
    });
  });
  fc.assert(property, { numRuns: 300 });
});

test("a repeat that throws damages the state at its own place, like any command", () => {
  const throwing = (type: OperationType): OperationType => ({
    ...type,
    apply(state, one) {
      if (type.keyOf(one) === "bad") throw new RangeError("no memory");
      return type.apply(state, one);
    },
  });
  const types = new OperationTypes(OPERATIONS.map(throwing));
  const [fast, slow] = [new Member({ types }), new Member({ types, isWatched: true })];
  const commands = ["a", "b", "bad", "c"].map((name, at) =>
    encode({ call: at + 1, settled: 0, operations: [putKey(KIND.map, "one", name, encoded(1), undefined)] }),
  );
  for (const member of [fast, slow]) member.run(commands);
  deepEqual([fast.repeated, fast.replica.damage], [1, { index: 6, ordinal: 2 }]);
  deepEqual([fast.outcomes, fast.replica.index], [slow.outcomes, slow.replica.index]);
});

test("the encoder of repeats writes the bytes of the codec", () => {
  const timing = fc.record({ waitMs: rarely(undefined, fc.nat()), wallMs: rarely(undefined, fc.maxSafeNat()) });
  const all = fc.array(fc.tuple(operation, timing, fc.nat()), { maxLength: 40, size: "max" });
  const property = fc.property(all, (writes) => {
    const encoder = new RepeatEncoder(OPERATION_TYPES, CLIENT);
    for (const [one, { waitMs, wallMs }, settled] of writes) {
      const write = { call: settled + 200, settled, waitMs, wallMs };
      const writer = new ByteWriter();
      encoder.write(writer, { ...write, operation: one });
      deepEqual(writer.finish(), encode({ ...write, operations: [one] }));
    }
  });
  fc.assert(property);
});
