// How the CLI reads and prints values, keys and durations.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { PassThrough } from "node:stream";
import { describe, it } from "node:test";
import { keyIn, possibleKeys } from "../../../src/cli/key-arguments.ts";
import { durationMs } from "../../../src/cli/settings.ts";
import { parseValue } from "../../../src/cli/typed-json.ts";
import type { Key } from "../../../src/index.ts";
import { withProgress } from "../../../src/terminal/progress.ts";
import { jsonText, Output } from "../../../src/terminal/text/index.ts";
import { tagged } from "../../../src/typed-json/index.ts";

describe("a value", () => {
  it("is rejected if a number would lose digits", () => {
    for (const text of [
      "9007199254740993",
      '{"id":[1234567890123456789]}',
      "1e999",
      "1e-999",
      "0.12345678901234567891",
    ])
      throws(() => parseValue("the value", text, false), /--typed/, text);
    for (const text of ["0.1", "0.10000000000000001", "1e3", "1.50", "-0", "0.0", "1e300", '"\\"9007199254740993"'])
      deepEqual(parseValue("the value", text, false), JSON.parse(text));
  });

  it("is not printed as null or 0 when it is neither", () => {
    equal(jsonText([Number.POSITIVE_INFINITY, Number.NaN, -0, "zero0"]), '["Infinity","NaN",-0,"zero0"]');
  });

  it("prints a Buffer as base64, like any other bytes", () => {
    const bytes = Buffer.from("hi");
    equal(jsonText(bytes), '"aGk="');
    equal(
      jsonText({ bytes, all: new Set([bytes]), at: new Date(0) }),
      jsonText({ bytes: "aGk=", all: ["aGk="], at: new Date(0) }),
    );
  });

  it("is read back as it was printed with --typed", () => {
    const value = [
      ...[5n, "5", 2 ** 63, -0, Number.NaN, undefined, null, new Date(5), Uint8Array.of(1), Float32Array.of(1.5)],
      ...[new Map([[1n, new Set(["a"])]]), { $bigint: "5" }, { a: { $object: 1n } }, JSON.parse('{"__proto__":1}')],
    ];
    deepEqual(parseValue("the value", jsonText(tagged(value)), true), value);
    for (const text of ['{"$bigint":5}', '{"$bytes":"?"}', '{"$bgint":"5"}', '{"$date":"2020-01-01T10:00"}'])
      throws(() => parseValue("the value", text, true), /type tag/, text);
  });

  it("is rejected if it names a day that does not exist", () => {
    const read = (date: string): unknown => parseValue("the value", `{"$date":"${date}"}`, true);
    for (const day of ["2030-02-29", "2030-02-31", "2030-04-31"])
      throws(() => read(`${day}T00:00:00Z`), /type tag/, day);
    for (const date of ["2028-02-29T23:00:00-05:00", "+010000-01-31T00:00:00Z"]) deepEqual(read(date), new Date(date));
  });
});

describe("a key", () => {
  const choose = (text: string, keys: readonly Key[], type?: string, mayBeUsed = true): Key =>
    keyIn(new Set(keys), text, type, mayBeUsed);

  it("gets the type that the map uses", () => {
    deepEqual(
      [choose("42", [42, "a"]), choose("42", [1]), choose("42", [1n]), choose("42", ["a"]), choose("007", ["a"])],
      [42, 42, 42n, "42", "007"],
    );
    deepEqual(
      [choose("42", [], undefined, false), choose("true", []), choose("1e3", [], "number")],
      ["42", "true", 1_000],
    );
    deepEqual([choose("a", [1], "string"), choose("a", [1, "b"])], ["a", "a"]);
  });

  it("is rejected if the map does not settle its type", () => {
    const rows: [string, Key[]][] = [
      ["42", []],
      ["42", [42, "42"]],
      ["42", [1, "a"]],
      ["007", [7]],
      ["42\r", [1]],
      ["a", [1n]],
      ["-0", [0]],
      ["9007199254740993", [1]],
    ];
    for (const [text, keys] of rows) throws(() => choose(text, keys), /--key-type/, text);
    throws(() => possibleKeys("9007199254740993", "number"), /not a valid number/);
  });
});

it("a duration may have fractions and several units", () => {
  const read = (text: string): unknown => durationMs("wait", text);
  deepEqual(
    ["30d", "1.5h", "1h30m", ".5s", "1.1s", "0.0001s", "0s"].map(read),
    [2_592e6, 54e5, 54e5, 500, 1_100, 1, 0],
  );
  for (const text of ["5", "", "-1s", "1h30", "1 s"]) throws(() => read(text), /must be a duration/, text);
});

describe("output", () => {
  it("waits for a slow reader, until it reads or a signal arrives", async () => {
    const stdout = new PassThrough({ highWaterMark: 1 });
    const output = new Output(false, { stdout, stderr: new PassThrough() });
    output.line("more than fits");
    const stop = new AbortController();
    const stopped = output.drained(stop.signal);
    await new Promise(setImmediate);
    stop.abort(new Error("stopped"));
    await rejects(stopped, /stopped/);
    const drained = output.drained(new AbortController().signal);
    stdout.resume();
    await drained;
    ok(!stdout.writableNeedDrain);
  });

  for (const isTTY of [true, false]) {
    it(`${isTTY ? "shows progress on" : "shows no progress without"} a terminal`, async (context) => {
      context.mock.timers.enable({ apis: ["setInterval"] });
      const written: string[] = [];
      const stderr = { isTTY, write: (text: string) => written.push(text) };
      async function* pieces(): AsyncGenerator<Uint8Array, void, void> {
        yield new Uint8Array(2 ** 19);
      }
      const output = new Output(false, { stdout: stderr, stderr });
      for await (const _ of withProgress(output, "copying", pieces())) context.mock.timers.tick(500);
      deepEqual(written, isTTY ? ["\r\u001b[Kcopying: 0.5 MiB", "\r\u001b[K"] : []);
    });
  }
});
