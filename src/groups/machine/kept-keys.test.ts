import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { Rejection } from "../../env/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import { commandKeyOf, firstOutcomeOf } from "../calls/keyed-calls.ts";
import { defineMachine } from "./define.ts";
import { KeptKeys, type NotRun } from "./kept-keys.ts";
import { decodeMessages } from "./outbox-codec.ts";
import { runtimeOf } from "./runtime.ts";
import { commandWriterOf } from "./with-outbox.ts";

const runtime = runtimeOf(
  defineMachine("shop", { idempotency: { keepMs: 86_400_000 }, state: () => ({}), commands: { pay: () => 7 } }),
);
const COMMAND = { pay: { cents: 500, to: "ada" } };
const KEY = commandKeyOf(runtime, COMMAND, "tenant-1/pay-7");
/** As 0.14.0 stores them. */
const STORED = {
  command:
    "c16d6f7361696b2f6b6579166b414d32705642373248574d532d68433452504233658191085780b8992992a370617982a563656e7473cd01f4a2746fa3616461",
  keys: "0b6d6f7361696b3a6b657973000000d790c48c08e8bf99290b92c081a66e756d62657207166b414d32705642373248574d532d68433452504233650001e8bf99290c92a8736f6c642d6f75749102026e6f",
};

const keyOf = (id: string, keepMs: number) => ({ id, digest: 1, keepMs });
const applied = (result: unknown) => ({ type: "applied", result }) as const;
const read = (bytes: Uint8Array) => runtime.readCommand(new ByteReader(bytes), bytes.length);

function restored(chunks: Iterable<Uint8Array>): KeptKeys {
  const keys = new KeptKeys();
  for (const chunk of chunks) keys.restore(decodeMessages(chunk).messages);
  return keys;
}

test("a keyed command has the bytes of 0.14.0, including the hash of its key and its digest", () => {
  const writer = new ByteWriter();
  commandWriterOf(runtime, KEY)(writer, COMMAND);
  equal(Buffer.from(writer.finish()).toString("hex"), STORED.command);
  const bytes = Buffer.from(STORED.command, "hex");
  const { name, input, key } = read(bytes);
  deepEqual([name, input, key], ["pay", COMMAND.pay, KEY]);
  for (let length = 0; length < bytes.length; length++) throws(() => read(bytes.subarray(0, length)), DecodeError);
});

test("the keys in a snapshot have the bytes of 0.14.0", () => {
  const keys = new KeptKeys();
  keys.keep(KEY, applied({ number: 7 }), 1_000);
  keys.keep(keyOf("no", 86_400_000), { type: "rejected", rejection: new Rejection("sold-out", [2]) }, 1_000);
  equal(Buffer.concat([...keys.capture(1_000)]).toString("hex"), STORED.keys);
  const stored = restored([Buffer.from(STORED.keys, "hex")]);
  deepEqual(firstOutcomeOf(stored.outcomeFor(KEY, 86_400_999) as NotRun), applied({ number: 7 }));
  const refusal = firstOutcomeOf(stored.outcomeFor(keyOf("no", 1), 0) as NotRun);
  deepEqual(refusal, { type: "rejected", rejection: { reason: "sold-out", data: [2] } });
  equal(stored.outcomeFor(KEY, 86_401_000), undefined);
});

test("keys with a lowered `keepMs` do not wait for the older ones to expire", () => {
  const keys = new KeptKeys();
  keys.keep(keyOf("long", 1_000_000), applied(1), 0);
  for (let at = 0; at < 600; at++) keys.keep(keyOf(`${at}`, 1_000), applied(1), at);
  for (const copy of [keys, restored(keys.capture(600))]) {
    deepEqual(
      [999, 1_299, 1_599].map((nowMs) => copy.bytesAt(nowMs) / 203),
      [601, 301, 1],
    );
    for (let count = 0; count < 10; count++) copy.freeExpired(2_000);
    // An earlier time shows what is still in memory.
    deepEqual([copy.bytesAt(0), copy.outcomeFor(keyOf("599", 1), 0)], [203, undefined]);
  }
});

test("freeing an expired key keeps its successor, and a capture keeps what was freed later", () => {
  const keys = new KeptKeys();
  keys.keep(keyOf("a", 10), applied("old"), 0);
  const captured = keys.capture(0);
  keys.keep(keyOf("a", 10), applied("new"), 10);
  keys.freeExpired(10);
  const resultIn = (copy: KeptKeys, nowMs: number) => firstOutcomeOf(copy.outcomeFor(keyOf("a", 1), nowMs) as NotRun);
  deepEqual([resultIn(keys, 19), resultIn(restored(captured), 9)], [applied("new"), applied("old")]);
});

test("a value that is not plain data is left out, but a rejection keeps its reason", () => {
  const keys = new KeptKeys();
  keys.keep(
    keyOf("a", 10),
    applied(() => {}),
    0,
  );
  keys.keep(keyOf("b", 10), { type: "rejected", rejection: new Rejection("no", () => {}) }, 0);
  const outcomes = ["a", "b"].map((id) => firstOutcomeOf(keys.outcomeFor(keyOf(id, 1), 0) as NotRun));
  deepEqual(outcomes, [undefined, { type: "rejected", rejection: { reason: "no", data: undefined } }]);
});
