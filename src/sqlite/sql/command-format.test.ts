import { deepEqual, equal, notEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../env/index.ts";
import { encodeMessagePack } from "../../wire/index.ts";
import { decodeCommand, digestOfMigration, encodeCommand, SEED_BYTES, type SqlCommand } from "./command-format.ts";

const seed = new Uint8Array(SEED_BYTES).fill(7);
const COMMAND: SqlCommand = {
  ...{ version: 1, seed, timeMs: 1, maxSteps: 2, maxBytes: 3, migration: 0 },
  statements: [
    { sql: "a", params: [null, 5, 0.5, "é", Uint8Array.of(9), 2n ** 63n - 1n] },
    { sql: "b", params: [], seen: "c" },
  ],
};
const withBody = (version: number, body: unknown): Uint8Array =>
  Uint8Array.from([...seed, version, ...encodeMessagePack(body, 2).bytes]);

test("a command of version 1 keeps its bytes", () => {
  const hex = `${"07".repeat(20)}0195010203009292a16196c005cb3fe0000000000000a2c3a9c40109d37fffffffffffffff93a16290a163`;
  equal(Buffer.from(encodeCommand(COMMAND)).toString("hex"), hex);
  deepEqual(decodeCommand(Uint8Array.from(Buffer.from(hex, "hex"))), COMMAND);
});

test("further items are ignored, and another version is no command", () => {
  const body = [1, 2, 3, 0, [["a", [], null, "later"]], "later"];
  deepEqual(decodeCommand(withBody(1, body)).statements, [{ sql: "a", params: [] }]);
  deepEqual(decodeCommand(withBody(4, body)).statements, []);
});

test("only a command of version 2 carries the space of its sender", () => {
  const command = { ...COMMAND, version: 2, spaceBytes: 4, statements: [{ sql: "a", params: [] }] };
  equal(Buffer.from(encodeCommand(command)).toString("hex"), `${"07".repeat(20)}0296010203009192a1619004`);
  deepEqual(decodeCommand(encodeCommand(command)), command);
  equal(decodeCommand(encodeCommand({ ...command, version: 1 })).spaceBytes, undefined);
});

test("the flags follow the space, and only version 2 can turn foreign keys off", () => {
  const command = {
    ...COMMAND,
    version: 2,
    types: true,
    dropsForeignKeys: true,
    statements: [{ sql: "a", params: [] }],
  };
  equal(Buffer.from(encodeCommand(command)).toString("hex"), `${"07".repeat(20)}0297010203009192a16190c003`);
  deepEqual(decodeCommand(encodeCommand(command)), command);
  equal(decodeCommand(encodeCommand({ ...command, version: 1 })).dropsForeignKeys, false);
});

test("wrong types are no command", () => {
  const statements = [[1, []], ["a"], ["a", [true]], ["a", [[]]], ["a", [2n ** 63n]], ["a", [], 1], "a"];
  const bodies = [null, [], [-1, 2, 3, 0, [["a", []]]], [1, 0.5, 3, 0, [["a", []]]], [1, 2, 3, 0, {}]];
  for (const body of [...bodies, ...statements.map((one) => [1, 2, 3, 0, [one]])])
    deepEqual(decodeCommand(withBody(1, body)).statements, []);
});

test("damaged bytes never throw, and what they decode to survives a round trip", () => {
  const random = new SeededRandom(1);
  let valid = 0;
  for (let round = 0; round < 400; round++) {
    const whole = encodeCommand(COMMAND);
    const bytes = whole.subarray(0, round % 4 === 0 ? random.below(whole.length) : whole.length);
    for (let i = random.below(3); i >= 0; i--) bytes[random.below(whole.length)] = random.below(256);
    const command = decodeCommand(bytes);
    if (command.statements.length === 0) continue;
    valid++;
    deepEqual(decodeCommand(encodeCommand(command)), command);
  }
  ok(valid > 20 && valid < 380, `${valid} were valid`);
});

test("a BOM and CRLF are no edit of a migration", () => {
  equal(digestOfMigration("\uFEFFa;\r\nb;\r\n"), digestOfMigration("a;\nb;\n"));
  notEqual(digestOfMigration("a;\nb;\n"), digestOfMigration("a;\nc;\n"));
});
