import { deepEqual, equal, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { batchOf, commandsOf } from "../../../test/support/groups/fixtures.ts";
import fc from "../../../test/support/property.ts";
import { LIMITS } from "../../env/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
import { type CommandBatch, encodeBatch, readBatch, writeBatch, writeBatches } from "./batch-codec.ts";

const arbitraryBatches = fc.array(fc.array(fc.uint8Array({ maxLength: 3_000, size: "max" }), { minLength: 1 }));

describe("batches", () => {
  it("are written together exactly as they are one by one, whichever of them are neighbors", () => {
    const sizes = fc.record({ count: fc.constantFrom(1, 1, 2, 127, 128, 257), isLeftOut: fc.boolean() });
    fc.assert(
      fc.property(fc.array(sizes, { maxLength: 30, size: "max" }), (list) => {
        const batches = list
          .map(({ count }, at) => encodeBatch(Array(count).fill(at), (writer, byte) => void writer.u8(byte)))
          .filter((_, at) => !list[at]?.isLeftOut) as CommandBatch[];
        const [together, single] = [new ByteWriter(), new ByteWriter()];
        writeBatches(together, batches);
        for (const batch of batches) writeBatch(single, batch);
        deepEqual(together.finish(), single.finish());
      }),
    );
  });

  it("do not overwrite each other", () => {
    fc.assert(
      fc.property(arbitraryBatches, (all) => {
        const kept = all.map(batchOf);
        deepEqual(kept.map(commandsOf), all);
      }),
    );
  });

  it("round-trip in the middle of a message", () => {
    fc.assert(
      fc.property(arbitraryBatches, (all) => {
        const writer = new ByteWriter().u8(7);
        for (const batch of all) writeBatch(writer, batchOf(batch));
        const reader = new ByteReader(writer.u8(9).finish());
        reader.u8();
        deepEqual(
          all.map(() => commandsOf(readBatch(reader))),
          all,
        );
        equal(reader.u8(), 9);
      }),
    );
  });

  it("are not created above the size limit, and a failed one does not corrupt the next", () => {
    const large = new Uint8Array(LIMITS.batchBytesMax / 2);
    equal(
      encodeBatch([large, large], (writer, bytes) => writer.fixed(bytes)),
      undefined,
    );
    throws(
      () =>
        encodeBatch([1, 2], (writer, number) => {
          writer.u8(number);
          if (number === 2) throw new RangeError("no");
        }),
      RangeError,
    );
    deepEqual(commandsOf(batchOf([Uint8Array.of(5)])), [Uint8Array.of(5)]);
  });

  it("can be encoded reentrantly, as when a command's getter sends a command", () => {
    const inner: unknown[] = [];
    const outer = encodeBatch([1, 2], (writer, number) => {
      writer.u8(number);
      inner.push(commandsOf(batchOf([Uint8Array.of(10 * number)])));
    });
    deepEqual(outer && commandsOf(outer), [Uint8Array.of(1), Uint8Array.of(2)]);
    deepEqual(inner, [[Uint8Array.of(10)], [Uint8Array.of(20)]]);
  });

  it("are rejected if they are empty or truncated", () => {
    for (const wrong of [[0], [1], [1, 2, 9], [2, 1, 9]]) {
      throws(() => readBatch(new ByteReader(Uint8Array.from(wrong))), DecodeError);
    }
  });
});
