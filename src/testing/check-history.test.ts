import { equal, notEqual, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../test/support/property.ts";
import { MosaikError, Rejection } from "../env/index.ts";
import { type ApplyContext, defineClassMachine, defineMachine } from "../groups/index.ts";
import { checkHistory, recordHistory } from "./index.ts";

type Apply = (state: { value: unknown }, input: number, context: ApplyContext) => unknown;

const cell = (set: Apply, options: object = {}, name = "cell") =>
  defineMachine(name, {
    state: () => ({ value: 0 as unknown }),
    commands: { set: set as (...args: Parameters<Apply>) => undefined },
    queries: { value: (state) => state.value as undefined },
    ...options,
  });
const storing = (make: (input: number, context: ApplyContext) => unknown, options?: object, name?: string) =>
  cell((state, input, context) => void Object.assign(state, { value: make(input, context) }), options, name);
const throwing = (error: unknown) =>
  cell(() => {
    throw error;
  });

/** Records `{ set: 1 }`, `{ set: 2 }` and so on. */
function record(machine: ReturnType<typeof cell>, options: object = {}): string {
  let input = 0;
  return recordHistory(machine, { runs: 5, commands: () => ({ set: ++input }), ...options });
}

const Cell = storing(Number);

const FORMAT_1 = `
mosaik-history 1 b3efe071
HxEDAGRyrE0e/Drp7bprR0KdYbYhLvHFQ4Fknsw6kf87B3K3gbXRneKi9E8HEpQWLTLDfJ5+QDRwnZtzHr+LAGx9phfSnaRDpNdJvEw3ZIUO2eQ7MFtzN8Wo
IFua+CBnRJeMaSkEhznRiztXeBuAq8ptuJ0hSYArtIUys2Agd+bTSgyq4oheCuXTW/VjGTqkhLwq3U5JoWBWxWqtfIwNHXUcmxpANkZ/Kiv35eFj+HnmpfIM
gMfw9fmTf0tfDSFEMEVfEbuNMmF125hTOLyUOhxWJyUuF7XYHS4bFw7qEVbCGXV/LKephxKb1+u2W7nHYm9kdjvLy07SvchjOuFriq8IbMMPyKf58nLxRy2d
TdOZ12Wc7ZLdBe3IgGYjkHCi1cN0esMIpjJT/EEo3ytaBVOCp9RAl2iancBzZ+vxoalPhcn/g98/++7SQy/GEPHtQljjm6yaUA==
`;

test("a recording of 0.8.0 replays with the same context, time and random numbers", () => {
  const build = (extra: number) =>
    cell(
      (state, input, { random, position, index, term, timeMs, version, groupId }) => {
        if (input === 2) throw new Rejection("two", { input });
        state.value = new Map([[input + extra, new Date()]]);
        return [random(), Math.random(), position, index, term, timeMs, version, String(groupId)];
      },
      { version: 2, signature: "small" },
    );
  checkHistory(build(0), FORMAT_1);
  throws(() => checkHistory(build(1), FORMAT_1), /is 1 in the recording, but 2 in this build/);
});

test("a recording depends only on the seed, and survives editors and line-ending conversions", () => {
  const text = record(Cell);
  equal(record(Cell), text);
  notEqual(record(Cell, { seed: 2 }), text);
  for (const saved of [text.trim(), `\uFEFF${text.replaceAll("\n", "\r\n")}`]) {
    checkHistory(Cell, saved);
    checkHistory(Cell, Buffer.from(saved));
  }
});

test("a damaged recording is rejected", () => {
  const text = record(Cell).trim();
  throws(() => checkHistory(Cell, "history/1.txt"), /got "history\/1.txt": pass the file's contents/);
  throws(() => checkHistory(Cell, undefined as never), /must be the text that `recordHistory` returned/);
  throws(() => checkHistory(Cell, text.replace(" 1 ", " 2 ")), /has format 2.*upgrade mosaik/);
  throws(() => checkHistory(Cell, text.slice(0, -9)), /is damaged or incomplete/);
  fc.assert(
    fc.property(fc.nat(text.length - 1), fc.stringMatching(/^\S{1,4}$/), (at, junk) => {
      for (const damaged of [text.slice(0, at), text.slice(0, at) + junk + text.slice(at)])
        throws(
          () => checkHistory(Cell, damaged),
          (error) => MosaikError.is(error, "bad-option"),
        );
    }),
  );
});

test("a changed answer names the command, and shows both values", () => {
  const recording = record(cell((_, input) => ({ price: input })));
  const capped = cell((_, input) => ({ price: Math.min(input, 2) }));
  throws(() => checkHistory(capped, recording), /command 3, { set: 3 }, .*result.price is 3 in the recording, but 2/);
  throws(() => checkHistory(throwing(new Rejection("no")), recording), /returned { price: 1 } .* rejected with 'no'/);
  throws(() => checkHistory(throwing(new Error("oops")), recording), /returned { price: 1 } .* threw Error: oops/);
  throws(
    () => checkHistory(storing(Number, { commands: {} }), recording),
    /command 1, { set: 1 }, cannot be decoded.*keep every command/,
  );
  const rejected = record(throwing(new Rejection("no", 1)));
  throws(() => checkHistory(throwing(new Rejection("no", 2)), rejected), /'no' and 1 .* 'no' and 2/);
});

test("a changed effect is found even if the next command overwrites it", () => {
  const changed = storing((input) => (input === 3 ? 30 : input));
  throws(() => checkHistory(changed, record(Cell)), /command 3, { set: 3 }, state.value is 3 .* but 30 when replayed/);
  checkHistory(
    storing((input, { version }) => (version < 2 ? input : 0), { version: 2 }),
    record(Cell),
  );
});

test("a long history ends with a snapshot", () => {
  const changed = storing((input) => Math.min(input, 400));
  throws(() => checkHistory(changed, record(Cell, { runs: 401 })), /after command 401/);
});

test("a growing state makes a small recording", () => {
  const growing = storing((length) => Array.from({ length }, (_, at) => `guest ${at}`));
  ok(record(growing, { runs: 200 }).length < 20_000);
});

test("the order of an object's keys is ignored, and every other difference counts", () => {
  const custom = { snapshot: (state: object) => [state], restore: ([state]: object[]) => state };
  for (const build of [cell, storing, (make: () => unknown) => storing(make, custom)]) {
    const check = (before: unknown, after: unknown) =>
      checkHistory(
        build(() => after),
        record(build(() => before)),
      );
    const rest = [Number.NaN, -0, 1n, new Date(5), Buffer.of(1), new Float32Array(1), undefined];
    check([new Map([[1, { a: 1, b: 2 }]]), rest], [new Map([[1, { b: 2, a: 1 }]]), rest]);
    throws(() => check(new Map([[1, {}]]), new Map([[1, { a: 0 }]])), /\.get\(1\)\.a is undefined .* but 0/);
    throws(() => check(new Set([1, 2]), new Set([2, 1])), /\[0\] is 1 .* but 2/);
    throws(() => check(new Map().set(1, 0).set(2, 0), new Map().set(2, 0).set(1, 0)), /keys\(\)\]\[0\] is 1/);
    throws(() => check([], {}), /is \[\] .* but {}/);
    throws(() => check(new Date(1), new Date(2)), /001Z .* but .*002Z/);
  }
});

test("a result may be an instance of a class", () => {
  class Receipt {
    total = 1;
    self = this;
    print = () => {};
  }
  const recording = record(cell(() => new Receipt()));
  checkHistory(
    cell(() => new Receipt()),
    recording,
  );
  throws(
    () =>
      checkHistory(
        cell(() => Object.assign(new Receipt(), { total: 2 })),
        recording,
      ),
    /result.total is 1/,
  );
});

test("the name, version, signature and snapshots must suit the recording", () => {
  const recording = record(Cell);
  throws(() => checkHistory(storing(Number, {}, "box"), recording), /is of `cell`.*previousNames/);
  checkHistory(storing(Number, { previousNames: ["cell"] }, "box"), recording);
  throws(() => checkHistory(storing(Number, { signature: "big" }), recording), /signature was undefined.*big/);
  checkHistory(storing(Number, { signature: "big", version: 2 }), recording);
  throws(() => checkHistory(Cell, record(storing(Number, { version: 2 }))), /`version` was 2, but is now 1/);
  throws(() => checkHistory(storing(Number, { snapshot: false }), recording), /this build has none/);
});

class Sum {
  sum = 0;
  apply(by: number): void {
    this.sum += by;
  }
  query(_: "sum"): number {
    return this.sum;
  }
}
const Sums = defineClassMachine("sum", () => new Sum(), { commands: "unnamed" });
const SUMS = { commands: () => 1, queries: () => "sum" as const, runs: 5 };

test("queries reveal the state of a class without snapshots", () => {
  throws(() => recordHistory(Sums, { commands: () => 1 }), /`queries` is required/);
  const changed = defineClassMachine("sum", () => Object.assign(new Sum(), { sum: 7 }), { commands: "unnamed" });
  throws(() => checkHistory(changed, recordHistory(Sums, SUMS)), /query 'sum'.* is 1 in the recording, but 8/);
});

test("commands also run after a restore, which reveals a field that it does not set", () => {
  const forgetful = defineClassMachine("sum", () => Object.assign(new Sum(), { snapshot: () => [], restore() {} }), {
    commands: "unnamed",
  });
  throws(() => checkHistory(forgetful, recordHistory(forgetful, SUMS)), /snapshot was restored, command 2/);
});

test("old commands are decoded with their codec", () => {
  const codec = {
    name: "text",
    encode: (by: number) => Buffer.from(`${by}`),
    decode: (bytes: Uint8Array) => Number(Buffer.from(bytes)),
  };
  const recording = recordHistory(Sums, SUMS);
  throws(
    () =>
      checkHistory(
        defineClassMachine("sum", () => new Sum(), { commands: "unnamed", codec }),
        recording,
      ),
    /previousCodecs/,
  );
  checkHistory(
    defineClassMachine("sum", () => new Sum(), { commands: "unnamed", codec, previousCodecs: ["default"] }),
    recording,
  );
});

test("recording fails for a command that throws, and for bad options", () => {
  throws(() => record(throwing(new Error("oops"))), /command 1, { set: 1 }, threw Error: oops/);
  throws(() => record(Cell, { runs: 0 }), /`runs` must be a positive integer/);
  throws(() => record(Cell, { commands: [] }), /`commands` must be a function/);
});
