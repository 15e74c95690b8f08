// `emit` without a network: its arguments, the test tools, and the stored formats.
import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import {
  acknowledgingCommand,
  type MachineOutbox,
  Replica,
  restoreOutbox,
  runtimeOf,
} from "../../../../src/groups/index.ts";
import { SessionTable } from "../../../../src/groups/log/session-table.ts";
import { SnapshotDecoder } from "../../../../src/groups/replica/snapshot-format.ts";
import {
  type AnyMachine,
  type ApplyContext,
  defineClassMachine,
  defineMachine,
  defineMap,
  defineQueue,
  emit,
  Rejection,
} from "../../../../src/index.ts";
import { checkHistory, checkMachine, localMachine, recordHistory } from "../../../../src/testing/index.ts";
import { LocalLog, MachineCopy } from "../../../../src/testing/machine-copy.ts";
import { incarnation } from "../../../support/groups/kit.ts";
import { Audits, Mails, shop } from "../outbox-kit.ts";

const running = (run: (context: ApplyContext) => unknown, options: object = {}) =>
  defineMachine("any", {
    emits: [Mails],
    state: () => ({}),
    commands: { run: (_state, _input: null, context) => void run(context) },
    ...options,
  });
const RUN = { run: null };
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

it("a command that throws emits nothing, and one that is tried first emits once", () => {
  const local = localMachine(shop());
  for (const mail of ["one", "two"]) {
    local.restart();
    local.execute({ mail });
    for (const bad of ["bug", "rejected", "bug"]) throws(() => local.execute({ mail: bad }));
  }
  deepEqual([local.emitted(Mails), local.emitted(Audits)], [[{ value: "one" }, { value: "two" }], []]);
});

it("`emit` keeps the job's options, and runs the queue's codec but not its schema", () => {
  const codec = {
    name: "upper",
    encode: (text: string) => Buffer.from(text.toUpperCase()),
    decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
  };
  const Strict = defineQueue("mails", { schema: z.string().min(10), codec });
  const local = localMachine(
    running((context) => emit(context, Strict, "ada", { at: new Date(5), id: undefined, priority: 2 })),
  );
  local.execute(RUN);
  deepEqual(local.emitted(Strict), [{ value: "ADA", at: new Date(5), priority: 2 }]);
});

it("`emit` rejects what could not be delivered", () => {
  let ended: ApplyContext;
  localMachine(running((context) => (ended = context))).execute(RUN);
  const mistakes: [(context: ApplyContext) => unknown, RegExp][] = [
    [() => emit(ended, Mails, ""), /running command/],
    [(context) => emit([context] as never, Mails, ""), /`context\[i\]`/],
    [(context) => emit(context, Audits, ""), /must list queue `audits`/],
    [(context) => emit(context, "mails" as never, ""), /`defineQueue`/],
    [(context) => emit(context, defineMap("mails") as never, ""), /`defineQueue`/],
    [(context) => emit(context, Mails, undefined as never), /use `null`/],
    [(context) => emit(context, Mails, "", { delay: 1 } as never), /`delayMs`/],
    [(context) => emit(context, Mails, "", { replace: true }), /needs the `id`/],
    [(context) => emit(context, Mails, "x".repeat(512 * 1_024)), /too-large/],
  ];
  for (const [run, message] of mistakes) throws(() => localMachine(running(run)).execute(RUN), message);
});

it("`emits` and `maxOutboxBytes` are validated, and an empty list changes nothing", () => {
  const named = (names: string[]) => ({ commands: Object.fromEntries(names.map((name) => [name, () => {}])) });
  const sync = { provider: () => ({}), session: async () => {} };
  const mistakes: [object, RegExp][] = [
    [{ emits: Mails }, /array of queues/],
    [{ emits: ["mails"] }, /emits\[0\].*`defineQueue`/],
    [{ maxOutboxBytes: 16 }, /from 1024/],
    [{ sync, snapshot: () => [], restore: () => ({}) }, /custom sync/],
    [named(["\0outbox mails"]), /reserves/],
    [named(Array.from({ length: 255 }, (_, at) => `c${at}`)), /at most 255 names together, got 256/],
  ];
  for (const [options, message] of mistakes) throws(() => running(() => {}, options), { code: "bad-option", message });
  const { signature, commandNames, emits } = runtimeOf(running(() => {}, { emits: [] }));
  deepEqual([signature, commandNames, emits], [undefined, ["run"], undefined]);
});

it("`checkHistory` accepts a new queue with a new version, and rejects any other change", () => {
  const record = (version: number) => recordHistory(shop({ version }), { commands: () => ({ mail: "ada" }), runs: 3 });
  for (const version of [1, 2]) checkHistory(shop(), record(version));
  throws(() => checkHistory(shop({ version: 1, emits: [Mails] }), record(1)), /increase `version`, because `emits`/);
  throws(() => checkHistory(shop({ version: 3, emits: [Mails] }), record(2)), /`audits`.* keep it in `emits`/);
  throws(
    () => checkHistory(shop({ version: 3, suffix: "!" }), record(2)),
    /command 1.* emitted.mails\[0\].value is 'ada'/,
  );
});

it("`checkMachine` compares the messages of two replicas, and of `applyBatch` and `apply`", () => {
  checkMachine(shop(), { commands: () => ({ mail: "ada" }), runs: 4 });
  let outside = 0;
  // A smaller state already fails its trial run.
  const large = { state: () => ({ filler: new Array(10_001).fill(0) }) };
  const counting = running((context) => emit(context, Mails, `${outside++}`), large);
  throws(() => checkMachine(counting, { commands: () => RUN, runs: 4 }), /different messages on two replicas/);
  const create = () => ({
    apply: (to: string, context: ApplyContext) => void emit(context, Mails, to),
    applyBatch: () => {},
    query: () => 0,
  });
  const forgetful = defineClassMachine("any", create, { commands: "unnamed", emits: [Mails], batchAcrossCalls: true });
  throws(() => checkMachine(forgetful, { commands: () => "ada", runs: 8 }), /`apply` emitted different messages/);
});

it("an acknowledgement splits a batch, and only removes messages up to its own", () => {
  const batches: number[][] = [];
  const create = () => ({
    apply: (_to: string) => 0,
    query: () => 0,
    applyBatch(commands: readonly string[], contexts: readonly ApplyContext[]) {
      batches.push(contexts.map(({ position }) => position));
      for (const [at, context] of contexts.entries()) for (const _ of [0, 1]) emit(context, Mails, `${commands[at]}`);
      return commands.map((to) => (to === "rejected" ? new Rejection("no") : -1));
    },
  });
  const machine = defineClassMachine("any", create, { commands: "unnamed", emits: [Mails] });
  const [log, copy] = [new LocalLog(machine, 1, 0), new MachineCopy(machine)];
  const upTo = (position: number, origin = copy.outbox?.history.incarnation as string) =>
    acknowledgingCommand({ queue: "mails", origin, position, part: 0, received: 3 });
  const commands = ["a", "b", upTo(2), upTo(2), upTo(9, "other"), "rejected", "c"].map((one) => log.append(one));
  const results = copy.applyBatch(
    commands,
    (outcome) => Reflect.get(outcome, "result"),
    () => {},
  );
  deepEqual(results, [-1, -1, 3, 0, 0, undefined, -1]);
  equal(batches.join(" "), "1,2 6,7");
  deepEqual(
    copy.outbox?.backlogOf("mails").messages.map(({ position, part }) => `${position}.${part}`),
    ["2.1", "7.0", "7.1"],
  );
});

// Queue `mails`, 7 received, origin `o`, position 5, part 1.
const PLACE = "056d61696c7307016f0501";
// Time 9, the value "a", and no options.
const CHUNK = `${PLACE}0902a161027b7d`;

function replicaOf(machine: AnyMachine, outbox: Iterable<Uint8Array> | undefined): Replica {
  const [runtime, id, ignore] = [runtimeOf(machine), incarnation("any"), () => {}];
  const events = { onBatch: ignore, onSession: ignore, onSessionEnd: ignore, onFailure: ignore };
  const replica = new Replica({ runtime, groupId: id, networkId: id, events });
  const facts = {
    incarnation: id,
    position: 5,
    timeMs: 9,
    openIndex: 1,
    establishedIndex: 1,
    origins: [],
    agreed: undefined,
  };
  const chunks = [...(runtime.create().snapshot?.(1) ?? [])];
  replica.restore(
    { index: 1, term: 1, voters: [] },
    { ...facts, machine: { name: "shop", version: 1 }, sessions: new SessionTable(), chunks, outbox },
  );
  return replica;
}
const snapshotOf = (replica: Replica): string => hex(Buffer.concat([...(replica.encodeSnapshot() ?? [])]));

it("stores the formats of 0.9.0", () => {
  const machine = shop({ emits: [Mails] });
  const { signature, commandNames } = runtimeOf(machine);
  deepEqual([signature, commandNames[0]], ['emits(["mails"])', "\0outbox mails"]);
  const place = { origin: "o", position: 5, part: 1 };
  const { bytes } = new LocalLog(machine, 1, 0).append(acknowledgingCommand({ queue: "mails", received: 7, ...place }));
  const name = hex(Buffer.from("mosaik/outbox"));
  equal(hex(bytes), `c1${name}${PLACE}`);
  const replica = replicaOf(machine, [Buffer.from(CHUNK, "hex")]);
  deepEqual(replica.machine.outbox?.backlogOf("mails").messages, [
    { ...place, timeMs: 9, value: Uint8Array.of(0xa1, 0x61), options: "{}" },
  ]);
  match(snapshotOf(replica), new RegExp(`240281ad${name}c412${CHUNK}0203..$`));
  equal(snapshotOf(replicaOf(machine, [])), snapshotOf(replicaOf(shop({ emits: [] }), [])));
  match(String(replicaOf(shop({ emits: [] }), [Buffer.from(CHUNK, "hex")]).failure?.cause), /keep it in `emits`/);
});

it("a raw codec cannot produce an acknowledgement", () => {
  const codec = { name: "raw", encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };
  const machine = defineClassMachine("any", () => ({ apply: (_: Uint8Array) => 0, query: () => 0 }), {
    commands: "unnamed",
    emits: [Mails],
    codec,
  });
  throws(() => localMachine(machine).execute(Buffer.from("\xc1mosaik/outbox", "latin1")), { code: "not-encodable" });
});

it("a snapshot lets commands continue before it encodes the state or any message, and its errors keep their path", () => {
  const replica = replicaOf(shop(), [Buffer.from(CHUNK, "hex")]);
  const [outbox, state] = [replica.machine.outbox as MachineOutbox, replica.machine.plainState?.() as object];
  for (let position = 6; position < 40; position++)
    outbox.add({ queue: "mails", value: new Uint8Array(1_000), options: "{}" }, {
      position,
      timeMs: 9,
    } as ApplyContext);
  Object.assign(state, { text: "x".repeat(1_000) });
  const expected = structuredClone(outbox.backlogs);
  const decoder = new SnapshotDecoder(runtimeOf(shop()).intake());
  let [bytes, bytesInPause] = [0, Number.NaN];
  const onRead = (): void => {
    bytesInPause = bytes;
    equal(outbox.acknowledge({ queue: "mails", origin: "o", position: 5, part: 1, received: 8 }), 1);
  };
  for (const piece of replica.encodeSnapshot(false, { mayCopy: () => true, onRead }) ?? []) {
    bytes += piece.length;
    decoder.push(piece);
  }
  ok(bytesInPause < 500, `${bytesInPause}`);
  const { outbox: restored } = runtimeOf(shop()).create();
  restoreOutbox(restored, decoder.end().outbox);
  deepEqual(restored?.backlogs, expected);
  Object.assign(state, { bad: /a/ });
  throws(() => snapshotOf(replica), /state\.bad/);
});
