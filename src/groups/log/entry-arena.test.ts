import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { EntryArena } from "./entry-arena.ts";

const MiB = 2 ** 20;

test("an entry of a short log keeps only a small buffer in memory, and buffers grow with the log", () => {
  const arena = new EntryArena();
  const data = new Uint8Array(100_000);
  const largestBuffer = (): number =>
    Math.max(...Array.from({ length: 150 }, () => arena.keep(data).buffer.byteLength));
  equal(largestBuffer(), 2 * MiB);
  arena.logBytes = 16 * MiB;
  equal(largestBuffer(), 8 * MiB);
});

test("the small entries of a quiet log keep none of a busy log's in memory", () => {
  const [quiet, busy] = [new EntryArena(), new EntryArena()];
  const kept = Array.from({ length: 500 }, (_, number) => {
    for (let count = 0; count < 6; count++) busy.keep(new Uint8Array(3_000));
    return quiet.keep(new Uint8Array(100).fill(number));
  });
  const buffers = [...new Set(kept.map((entry) => entry.buffer))];
  equal(buffers[0]?.byteLength, 256);
  ok(buffers.reduce((sum, buffer) => sum + buffer.byteLength, 0) < 2 * 500 * 100);
  ok(kept.every((entry, number) => entry.every((byte) => byte === number % 256)));
});
