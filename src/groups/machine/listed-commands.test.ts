import { equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { defineClassMachine } from "./class-machine.ts";
import { defineMachine } from "./define.ts";
import { nameToAgreeOn, tagOf } from "./listed-commands.ts";
import { type MachineRuntime, runtimeOf } from "./runtime.ts";

const define = (commands: unknown) =>
  defineClassMachine("line", () => ({ apply: (_command: unknown) => 0, query: () => 0 }), {
    commands: commands as string[],
  });

test("a command's name is the string itself, its tag, or its only field", () => {
  const named = ["go", { type: "go", kind: "x" }, { kind: "go", to: 1 }, { op: "go" }, { go: 1, stop: undefined }];
  for (const command of named) equal(tagOf(command), "go");
  for (const command of [null, 1, [1], Uint8Array.of(1), {}, { a: 1, b: 2 }]) equal(tagOf(command), undefined);
});

test("a listed name in a place where the group would miss it is rejected", () => {
  const { writeCommand } = runtimeOf(define(["join", "leave"]));
  for (const command of [{ action: "leave", id: 1 }, ["leave", 1]])
    throws(() => writeCommand(new ByteWriter(), command), /cannot recognize this command/);
  writeCommand(new ByteWriter(), { type: "join", name: "leave" });
});

test("a name that the list lacks is rejected", () => {
  const { writeCommand } = runtimeOf(define(["leave"]));
  for (const command of ["join", { type: "join", id: 1 }, { join: 1 }])
    throws(() => writeCommand(new ByteWriter(), command), { code: "bad-option", message: /does not list "join"/ });
});

/** The name that the sender finds, after checking that the leader finds the same one in the command's bytes. */
function nameOnBothSides(runtime: MachineRuntime, command: unknown): string | undefined {
  const writer = new ByteWriter();
  runtime.writeCommand(writer, command);
  const decoded = runtime.readCommand(new ByteReader(writer.view()), writer.length);
  const name = nameToAgreeOn(runtime, command);
  equal(nameToAgreeOn(runtime, decoded.value, decoded.name), name);
  return name;
}

test("the group agrees on the named commands of a class, if it has a list", () => {
  const runtime = runtimeOf(define(["leave"]));
  for (const command of ["leave", { type: "leave", id: 1 }, { leave: 1 }])
    equal(nameOnBothSides(runtime, command), "leave");
  equal(nameOnBothSides(runtime, 7), undefined);
  equal(nameOnBothSides(runtimeOf(define("unnamed")), "leave"), undefined);
});

test("the group agrees on every command of a `defineMachine`", () => {
  const runtime = runtimeOf(defineMachine("line", { state: () => ({}), commands: { leave: () => 0, type: () => 0 } }));
  equal(nameOnBothSides(runtime, "leave"), "leave");
  equal(nameOnBothSides(runtime, { leave: 1, type: undefined }), "leave");
  equal(nameOnBothSides(runtime, { type: "leave" }), "type");
  throws(() => nameToAgreeOn(runtime, "join"), { code: "bad-option" });
});

test("an invalid list is rejected", () => {
  for (const names of ["leave", null, [], [1], [""], ["x".repeat(127)]])
    throws(() => define(names), { code: "bad-option" });
});

test("a class must say which commands it has", () => {
  const create = () => ({ apply: () => 0, query: () => 0 });
  const required = { code: "bad-option", message: /`commands`.*is required for class `line`.*"unnamed"/ };
  // @ts-expect-error no options
  throws(() => defineClassMachine("line", create), required);
  // @ts-expect-error no `commands`
  throws(() => defineClassMachine("line", create, { version: 2 }), required);
  throws(() => define(undefined), required);
});

test("`addedCommands` is rejected with its replacement", () => {
  const create = () => ({ apply: () => 0, query: () => 0 });
  throws(() => defineClassMachine("line", create, { addedCommands: ["leave"] } as never), /all commands in `commands`/);
});
