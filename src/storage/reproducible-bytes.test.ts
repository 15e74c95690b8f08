import { deepEqual, throws } from "node:assert/strict";
import { test } from "node:test";
import { ReproducibleBytes } from "./reproducible-bytes.ts";

function derivedFrom(chunks: Uint8Array[]): ReproducibleBytes {
  const bytes = new ReproducibleBytes(chunks);
  for (const chunk of chunks) bytes.push(chunk);
  return bytes;
}

test("each reader gets the written bytes, in any order", () => {
  const bytes = derivedFrom([Uint8Array.of(1, 2), Uint8Array.of(3), Uint8Array.of(4, 5)]);
  const [one, other] = [bytes.open(), bytes.open()];
  deepEqual([...one.slice(1, 3)], [2, 3]);
  deepEqual([...other.slice(3, 99)], [4, 5]);
  deepEqual([...one.slice(0, 5)], [1, 2, 3, 4, 5]);
});

test("a read fails if the source yields different bytes than were written", () => {
  const chunks = [Uint8Array.of(1), Uint8Array.of(2)];
  const bytes = derivedFrom(chunks);
  chunks[1] = Uint8Array.of(3);
  // The second chunk is not produced until it is needed.
  deepEqual([...bytes.open().slice(0, 1)], [1]);
  throws(() => bytes.open().slice(0, 2), { code: "storage-failed" });
  chunks.pop();
  throws(() => bytes.open().slice(0, 2), { code: "storage-failed" });
});
