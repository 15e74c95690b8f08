// Timers without a network: their arguments, the test tools, and the stored formats.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { it } from "node:test";
import { firingCommand, runtimeOf } from "../../../../src/groups/index.ts";
import {
  type ApplyContext,
  cancelTimer,
  defineClassMachine,
  defineMachine,
  defineQueue,
  emit,
  Rejection,
  setTimer,
} from "../../../../src/index.ts";
import { checkHistory, checkMachine, localMachine, recordHistory } from "../../../../src/testing/index.ts";
import { LocalLog, loggedCommand, MachineCopy } from "../../../../src/testing/machine-copy.ts";
import { alarms, classAlarms } from "../timers-kit.ts";

/** `run` gets the id of a timer, or `start`. The state lists the ids for which it returned. */
const running = (run: (context: ApplyContext, id: string) => unknown, options: object = {}) =>
  defineMachine("any", {
    onTimer: (id) => ({ run: id }),
    state: () => ({ ids: [] as string[] }),
    commands: {
      run({ ids }, id: string, context: ApplyContext) {
        run(context, id);
        ids.push(id);
      },
    },
    queries: { ids: ({ ids }) => ids },
    ...options,
  });
const START = { run: "start" };
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

it("`setTimer`, `cancelTimer` and `onTimer` name each mistake", () => {
  const mistakes: [(context: ApplyContext) => unknown, RegExp][] = [
    [(context) => setTimer(context, "a", 60_000), /add `context.timeMs` to a delay/],
    [(context) => setTimer(context, "a", context.timeMs / 1_000), /time in milliseconds/],
    [(context) => setTimer(context, "a", Number.NaN), /`atMs`.*NaN/],
    [(context) => setTimer(context, "a", new Date() as never), /`atMs`/],
    [(context) => setTimer(context, "é".repeat(129), context.timeMs), /at most 256 bytes/],
    [(context) => setTimer(context, "\ud800", context.timeMs), /well-formed/],
    [(context) => setTimer([context] as never, "a", context.timeMs), /context\[i\]/],
    [(context) => cancelTimer(context, 7 as never), /`id`.*string/],
  ];
  for (const [run, message] of mistakes)
    throws(() => localMachine(running(run)).execute(START), { code: "bad-option", message });
  const without = running((context) => cancelTimer(context, "a"), { onTimer: undefined });
  throws(() => localMachine(without).execute(START), /in a state machine with `onTimer`/);
  throws(() => running(() => {}, { onTimer: "run" }), /`onTimer`.*must be a function/);
  throws(() => running(() => {}, { onTimer: async () => START }), /`onTimer`.*remove `async`/);
  throws(() => running(() => {}, { emits: [{ name: "mosaik:timers" }] }), /reserved for timers/);
});

it("without `onTimer`, a queue may still have the name that timers use", () => {
  const Named = defineQueue<string>("mosaik:timers");
  const machine = localMachine(running((context) => emit(context, Named, "a"), { onTimer: undefined, emits: [Named] }));
  machine.execute(START);
  machine.restart();
  deepEqual(machine.emitted(Named), [{ value: "a" }]);
});

it("`advance` fires each timer at its own time, also after a restart", () => {
  const machine = localMachine(alarms());
  for (const [id, inMs] of Object.entries({ c: 30, rejected: 5, a: 10, b: 10, bug: 50 }))
    machine.execute({ set: [id, inMs] });
  machine.advance(9);
  equal(machine.query("count"), 0);
  machine.restart();
  machine.advance(21);
  deepEqual(
    machine.query("rung"),
    ["a", "b", "c"].map((id) => ({ id, lateMs: 0 })),
  );
  for (const _ of [1, 2]) throws(() => machine.advance(100), /a bug/);
});

it("a command that is rejected or throws neither sets nor cancels a timer", () => {
  const machine = localMachine(
    running((context, id) => {
      if (id === "start") setTimer(context, "kept", context.timeMs + 1);
      if (id === "start" || id === "kept") return;
      setTimer(context, "dropped", context.timeMs);
      cancelTimer(context, "kept");
      throw id === "rejected" ? new Rejection("no") : new Error("no");
    }),
  );
  machine.execute(START);
  for (const run of ["rejected", "bug", "bug"]) throws(() => machine.execute({ run }), /no/);
  machine.advance(1);
  deepEqual(machine.query("ids"), ["start", "kept"]);
});

it("`advance` runs a chain of immediate timers, but not an endless one", () => {
  const chain = (length: number) => {
    const machine = localMachine(
      running((context) => context.position < length && setTimer(context, "a", context.timeMs)),
    );
    machine.execute(START);
    machine.advance(0);
    return machine.query("ids").length;
  };
  equal(chain(500), 500);
  throws(() => chain(Number.POSITIVE_INFINITY), /timer "a" keeps being set for a time that has come/);
});

it("`checkMachine` fires timers between the generated commands, and compares them", () => {
  const seen: string[] = [];
  const ticking = running((context, id) => seen.push(id) && setTimer(context, "tick", context.timeMs + 1));
  checkMachine(ticking, { commands: () => START, runs: 20 });
  ok(seen.lastIndexOf("start") > seen.indexOf("tick") && seen.includes("tick"), seen.join());
  let outside = 0;
  // A smaller state already fails its trial run.
  const large = { state: () => ({ ids: new Array(10_001).fill("") }) };
  const counting = running((context) => setTimer(context, `${outside++}`, context.timeMs + 1e9), large);
  throws(() => checkMachine(counting, { commands: () => START, runs: 4 }), /different timers on two replicas/);
  const buggy = (random: () => number) => ({ set: [random() < 0.5 ? "bug" : "tea", 1] as const });
  throws(() => checkMachine(alarms(), { commands: buggy }), /ring: 'bug'.* threw/);
  const monthly = (random: () => number) => ({
    set: random() < 0.2 ? ([`bug ${random()}`, 3e9] as const) : (["tea", 1] as const),
  });
  throws(() => checkMachine(alarms(), { commands: monthly }), /ring: 'bug 0.* threw/);
  const create = () => ({
    apply: (id: string, context: ApplyContext) => void setTimer(context, id, context.timeMs + 1e9),
    applyBatch: () => {},
    query: () => 0,
  });
  const forgetful = defineClassMachine("any", create, {
    commands: "unnamed",
    onTimer: (id) => id,
    batchAcrossCalls: true,
  });
  throws(() => checkMachine(forgetful, { commands: () => "a", runs: 8 }), /`apply` set different timers/);
});

it("`checkHistory` accepts a new `onTimer` with a new version, and rejects other timers or none", () => {
  const record = (version: number, inMs: number) =>
    recordHistory(alarms({ version }), { commands: () => ({ set: ["tea", inMs] as const }), runs: 6 });
  checkHistory(alarms(), record(2, 1));
  checkHistory(alarms({ version: 3 }), record(2, 1e9));
  throws(() => checkHistory(alarms({ extraMs: 1 }), record(2, 1e9)), /command 1.* timers.get\('tea'\) is \d+ in the/);
  const [before, forgotten] = [{ onTimer: undefined }, {}].map((options) => running(() => {}, options));
  const old = recordHistory(before as ReturnType<typeof running>, { commands: () => START, runs: 2 });
  const added = running((context) => setTimer(context, "a", context.timeMs), { version: 2 });
  checkHistory(added, old);
  throws(() => checkHistory(forgotten as typeof added, old), /increase `version`, because .* `onTimer` is new/);
  const renamed = running((context) => setTimer(context, "a", context.timeMs), { version: 3, onTimer: () => "gone" });
  throws(
    () => checkHistory(renamed, recordHistory(added, { commands: () => START })),
    /timer 'a', for which `onTimer`/,
  );
  const removed = running(() => {}, { version: 3, onTimer: undefined });
  throws(() => checkHistory(removed, recordHistory(added, { commands: () => START })), /no `onTimer`: keep it/);
});

it("a firing runs only while its timer is set and due, in `applyBatch` too", () => {
  const ran: string[] = [];
  const apply = (command: string, context: ApplyContext): void => {
    ran.push(command);
    if (command === "set") for (const id of ["a", "b", "c"]) setTimer(context, id, id === "c" ? 9 : 0);
    if (command === "cancel") cancelTimer(context, "b");
  };
  const create = () => ({
    apply,
    query: () => 0,
    applyBatch(commands: readonly string[], contexts: readonly ApplyContext[]) {
      for (const [at, command] of commands.entries()) apply(command, contexts[at] as ApplyContext);
    },
  });
  const machine = defineClassMachine("any", create, { commands: "unnamed", onTimer: (id) => id });
  const fire = (id: string, atMs = 0, position = 1) => firingCommand({ id, atMs, position }, `fired ${id}`);
  const commands = ["set", fire("a", 0, 2), "cancel", fire("a"), fire("a"), fire("b"), fire("c", 9)];
  for (const isBatch of [false, true]) {
    const [log, copy] = [new LocalLog(machine, 1, 0), new MachineCopy(machine)];
    const logged = commands.map((command) => log.append(command));
    if (isBatch) copy.applyBatch(logged, String, String);
    else for (const command of logged) copy.apply(command);
    deepEqual([ran.splice(0), copy.timers], [["set", "cancel", "fired a"], new Map([["c", 9]])]);
  }
});

it("`checkHistory` rejects a build that gives an old timer's id another meaning, unless its command is new", () => {
  const build = (onTimer: (id: string) => object, added: object = {}) =>
    defineMachine("orders", {
      state: () => ({}),
      onTimer: onTimer as never,
      commands: {
        ...added,
        remind: (_, _id?: string) => {},
        place: (_, id: string, context) => setTimer(context, id, context.timeMs),
        timeOut: (_, _id?: string) => {},
      },
    });
  const first = build((id) => ({ timeOut: id }));
  const history = recordHistory(first, {
    commands: (random) => (random() < 0.5 ? { place: "tea" } : { remind: "tea" }),
  });
  const check = (...parts: Parameters<typeof build>) => checkHistory(build(...parts), history);
  throws(() => check((id) => ({ timeOut: id.split("/")[1] })), /timer 'tea', but .* `timeOut` with undefined: keep/);
  throws(() => check((id) => ({ remind: id })), /timer 'tea', but .* `remind` with 'tea'/);
  check((id) => ({ timeOut: id.split("/").at(-1) }));
  check((id) => ({ expire: { id } }), { expire: () => {} });
});

it("`checkHistory` lets a class's old timer lead to another command only if the class lists its commands", () => {
  const history = recordHistory(
    classAlarms(() => "ring"),
    { commands: () => ({ type: "set", id: "tea" }) },
  );
  const check = (commands?: string[]) =>
    checkHistory(
      classAlarms(() => "chime", commands),
      history,
    );
  throws(() => check(), /timer 'tea', but `onTimer` now returns .*'chime'/);
  check(["set", "ring", "chime"]);
});

it("the stored forms of timers do not change", () => {
  // The queue's name, no `received` and no origin. Then position 5, part 0, time 9, no value, and the id "a".
  const chunk = `0d${hex(Buffer.from("mosaik:timers"))}0000050009000161`;
  // The id "a", time 9 and position 5. Then the command `["run", "a"]`.
  const firing = `c1${hex(Buffer.from("mosaik/timer"))}0161090592a372756ea161`;
  const machine = running(() => {});
  const { signature, commandNames } = runtimeOf(machine);
  deepEqual([signature, commandNames], ['emits(["mosaik:timers"])', ["\0outbox mosaik:timers", "run"]]);
  const copy = new MachineCopy(machine);
  copy.restore(copy.snapshot() ?? [], 1, [Buffer.from(chunk, "hex")]);
  deepEqual(Array.from(copy.outbox?.capture() ?? [], hex), [chunk]);
  equal(hex(new LocalLog(machine, 1, 9).append(copy.dueTimer(9)?.value).bytes), firing);
  copy.apply(loggedCommand(Buffer.from(firing, "hex"), { position: 6, timeMs: 9, seed: 1, version: 1 }));
  deepEqual([copy.query("ids"), [...(copy.outbox?.capture() ?? [])]], [["a"], []]);
});
