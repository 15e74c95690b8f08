import { equal } from "node:assert/strict";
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
