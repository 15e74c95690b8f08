import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { OPERATION_TYPES } from "./state-machine.ts";
import { writeCodec } from "./write-codec.ts";

test("the number that an increment expects is stored as in 0.13.0", () => {
  const stored = Buffer.from(
    "01010100000001030573746f636b00037465613ff80000000000000104010573746f636b000374656100bff0000000000000",
    "hex",
  );
  const codec = writeCodec(OPERATION_TYPES);
  const write = codec.read(new ByteReader(stored), stored.length);
  deepEqual(write.preconditions, [{ type: "number", collection: "stock", key: "tea", value: 1.5 }]);
  const writer = new ByteWriter(64);
  codec.write(writer, write);
  equal(Buffer.from(writer.buffer.subarray(0, writer.length)).toString("hex"), stored.toString("hex"));
});
