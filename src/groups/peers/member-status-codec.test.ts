import { deepEqual, equal, throws } from "node:assert/strict";
import { it } from "node:test";
import { HELLO } from "../../../test/released/0.1.0/samples.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";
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

it("a status keeps the bytes of 0.9.0, and appends its zone if it has one", () => {
  const old = Uint8Array.of(...bytesOf(HELLO.status), 0, 3, 3, 5, 9, 1, 7);
  const status = readStatus(new ByteReader(old));
  deepEqual([status.ordinal, status.zone, bytesOf(status)], [7, undefined, old]);
  const zoned = bytesOf({ ...status, zone: "eu" });
  deepEqual([...zoned], [...old.subarray(0, -2), 9, 7, 2, ...Buffer.from("eu")]);
  deepEqual(readStatus(new ByteReader(zoned)), { ...status, zone: "eu" });
  throws(() => readStatus(new ByteReader(bytesOf({ ...status, zone: "x".repeat(129) }))), DecodeError);
});

it("a status keeps the bytes of 0.13.0, and appends its history if it has one", () => {
  const old = Uint8Array.of(...bytesOf(HELLO.status), 0, 3, 3, 5, 9, 1, 7);
  const status = readStatus(new ByteReader(old));
  const history = { stage: "differs", takeoverIndex: 4, keptIndex: 9, isExact: true, accepts: false } as const;
  const bytes = bytesOf({ ...status, history });
  deepEqual([status.history, [...bytes]], [undefined, [...old.subarray(0, -2), 17, 7, 2, 1, 4, 9]]);
  deepEqual(readStatus(new ByteReader(bytes)), { ...status, history });
});

it("`leaderLacksWork` takes only a bit that 0.13.0 leaves at zero and ignores", () => {
  const old = Uint8Array.of(...bytesOf(HELLO.status), 0, 3, 3, 5, 9, 1, 7);
  const status = readStatus(new ByteReader(old));
  const lacking = bytesOf({ ...status, leaderLacksWork: true });
  deepEqual([...lacking], [...old.subarray(0, -2), 33, 7]);
  deepEqual([status.leaderLacksWork, readStatus(new ByteReader(lacking)).leaderLacksWork], [undefined, true]);
});
