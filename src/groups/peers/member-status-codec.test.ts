import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { HELLO } from "../../../test/released/0.1.0/samples.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { type MemberStatus, readStatus, writeStatus } from "./member-status-codec.ts";

function bytesOf(status: MemberStatus): Uint8Array {
  const writer = new ByteWriter();
  writeStatus(writer, status);
  return writer.finish();
}

it("`holdsWrites` takes only a bit that 0.5.0 leaves at zero", () => {
  const status = { ...HELLO.status, isClosing: false };
  const plain = bytesOf(status);
  const holding = bytesOf({ ...status, holdsWrites: true });
  deepEqual([...holding].map((byte, at) => byte ^ (plain[at] ?? 0)).filter(Boolean), [128]);
  equal(holding.length, plain.length);
  deepEqual(
    [plain, holding].map((bytes) => readStatus(new ByteReader(bytes)).holdsWrites),
    [undefined, true],
  );
});
