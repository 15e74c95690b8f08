import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { BytePool } from "./copy-bytes.ts";

const LENGTHS = [0, 1, 64, 65, 100, 256, 257, 1024, 5000, ...Array.from({ length: 100 }, (_, i) => 60 + i * 2)];

describe("copies from a pool", () => {
  const pool = new BytePool();

  it("are equal and unshared, whatever their length and kind", () => {
    for (const kind of [Uint8Array, Buffer]) {
      const sources = LENGTHS.map((length, n) => kind.from(new Uint8Array(length + 10).fill(n)));
      const copies = sources.map((source) => pool.copy(source, 5, source.length - 5));
      for (const source of sources) source.fill(255);
      for (const [n, copy] of copies.entries()) {
        deepEqual(copy, new Uint8Array(LENGTHS[n] as number).fill(n));
        equal(copy.byteOffset % 8, 0);
        copy.fill(254);
      }
      for (const copy of copies) deepEqual(copy, new Uint8Array(copy.length).fill(254));
    }
  });

  it("have dedicated or untransferable buffers", () => {
    const copies = LENGTHS.map((length) => pool.copy(new Uint8Array(length).fill(7), 0, length));
    for (const copy of copies) {
      const isAlone = copy.buffer.byteLength === copy.length;
      equal(isAlone, copy.length < 65 || copy.length > 256);
      if (!isAlone) handOn(copy);
    }
    for (const [n, copy] of copies.entries()) deepEqual(copy, new Uint8Array(LENGTHS[n] as number).fill(7));
  });
});

/** Tries to transfer a buffer that must not be transferred. Some versions of Node copy it, and others refuse. */
function handOn(bytes: Uint8Array): void {
  try {
    structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] });
  } catch (error) {
    equal((error as Error).name, "DataCloneError");
  }
}
