import { equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter } from "../../wire/index.ts";
import { tagOf } from "./added-commands.ts";
import { defineClassMachine } from "./class-machine.ts";
import { runtimeOf } from "./runtime.ts";

const define = (addedCommands: unknown) =>
  defineClassMachine("line", () => ({ apply: (_command: unknown) => 0, query: () => 0 }), {
    addedCommands: addedCommands as string[],
  });

test("a command's name is the string itself, its tag, or its only field", () => {
  const named = ["go", { type: "go", kind: "x" }, { kind: "go", to: 1 }, { op: "go" }, { go: 1, stop: undefined }];
  for (const command of named) equal(tagOf(command), "go");
  for (const command of [null, 1, [1], Uint8Array.of(1), {}, { a: 1, b: 2 }]) equal(tagOf(command), undefined);
});

test("a listed name in a place where the group would miss it is rejected", () => {
  const { writeCommand } = runtimeOf(define(["leave"]));
  for (const command of [{ action: "leave", id: 1 }, ["leave", 1]])
    throws(() => writeCommand(new ByteWriter(), command), /cannot recognize this command/);
  writeCommand(new ByteWriter(), { type: "join", name: "leave" });
});

test("an invalid list is rejected", () => {
  for (const names of ["leave", null, [1], [""], ["x".repeat(999)]])
    throws(() => define(names), { code: "bad-option" });
});
