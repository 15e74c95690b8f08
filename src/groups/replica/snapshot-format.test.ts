import { deepEqual, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { incarnation, peer } from "../../../test/support/groups/kit.ts";
import fc from "../../../test/support/property.ts";
import { LIMITS } from "../../env/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { SessionTable } from "../log/session-table.ts";
import { ChunkList } from "../machine/plain/plain-chunks.ts";
import { encodeSnapshot, type ReplicaFacts, SnapshotDecoder } from "./snapshot-format.ts";

const facts: ReplicaFacts = {
  incarnation: incarnation("ada"),
  position: 12,
  timeMs: 34,
  openIndex: 3,
  establishedIndex: 4,
  origins: [{ incarnation: incarnation("bob"), last: { index: 300, term: 2 }, position: 7 }],
  agreed: { format: 1, version: 2, commands: ["add", "sub"] },
  machine: { name: "counter", version: 2 },
};

function sessions(): SessionTable {
  const table = new SessionTable();
  for (const [index, key] of [5, 9, 11].entries()) table.begin(key, `${index}`.padStart(32, "0"), peer("ada"));
  table.admit(9, 1);
  return table;
}

const encode = (chunks: readonly unknown[]): Uint8Array =>
  Buffer.concat([...encodeSnapshot(facts, sessions(), chunks)]);

describe("a snapshot's data", () => {
  it("round-trips in chunks of any size", () => {
    fc.assert(
      fc.property(
        fc.array(fc.oneof(fc.string(), fc.integer(), fc.constant(null))),
        fc.integer({ min: 1, max: 64 }),
        (chunks, size) => {
          fc.pre(!chunks.some((chunk) => Object.is(chunk, -0)));
          const data = encode(chunks);
          const decoder = new SnapshotDecoder(new ChunkList());
          for (let at = 0; at < data.length; at += size) decoder.push(data.subarray(at, at + size));
          const { sessions: table, chunks: decoded, ...rest } = decoder.end();
          deepEqual(rest, facts);
          deepEqual([...decoded], chunks);
          deepEqual([...table.open], [...sessions().open]);
          deepEqual(Buffer.concat([...encodeSnapshot(rest, table, decoded)]), data);
        },
      ),
    );
  });

  it("wraps a chunk with a Buffer from log format 3, and has the bytes of 0.13.0 below that", () => {
    const [buffer, bytes] = [Buffer.from("hi"), Uint8Array.of(104, 105)];
    const plain = "0502c4026869";
    const wrapped = "82ad6d6f7361696b2f6f7574626f78c400ad6d6f7361696b2f666f726d2d33c407d4060cc4026869";
    for (const [format, parts, first] of [
      [2, `${plain}${plain}020302`, bytes],
      [3, `2902${wrapped}${plain}020302`, buffer],
    ] as const) {
      const agreed = { format, version: 2, commands: [] };
      const data = Buffer.concat([...encodeSnapshot({ ...facts, agreed }, sessions(), [buffer, bytes])]);
      deepEqual(data.toString("hex").slice(-parts.length), parts);
      const decoder = new SnapshotDecoder(new ChunkList());
      decoder.push(data);
      const { chunks, outbox } = decoder.end();
      deepEqual([[...chunks], outbox], [[first, bytes], undefined]);
    }
  });

  it("is copied out of its input buffers, so that the caller can reuse them", () => {
    const data = encode(["x".repeat(1_000), "y"]);
    const decoder = new SnapshotDecoder(new ChunkList());
    const piece = Buffer.alloc(48);
    for (let at = 0; at < data.length; at += piece.length) {
      const bytes = piece.subarray(0, piece.write(Buffer.from(data.subarray(at)).toString("latin1"), "latin1"));
      decoder.push(bytes);
      piece.fill(0xff);
    }
    const { sessions: table, chunks } = decoder.end();
    deepEqual([...table.open], [...sessions().open]);
    deepEqual([...chunks], ["x".repeat(1_000), "y"]);
  });

  it("that is damaged, short or out of order is refused", () => {
    const data = encode([1, "two", { three: 3 }]);
    const decode = (bytes: Uint8Array): void => {
      const decoder = new SnapshotDecoder(new ChunkList());
      decoder.push(bytes);
      decoder.end();
    };
    for (let length = 0; length < data.length; length++) throws(() => decode(data.subarray(0, length)), DecodeError);
    throws(() => decode(Buffer.concat([data, data])), DecodeError);
    const parts = [...encodeSnapshot(facts, sessions(), [1])] as [Uint8Array, Uint8Array, Uint8Array, Uint8Array];
    const [first, table, chunk, end] = parts;
    for (const wrong of [
      [table, first, chunk, end],
      [first, chunk, table, end],
      [first, table, end],
      [first, table, chunk, chunk, end],
    ]) {
      throws(() => decode(Buffer.concat(wrong)), DecodeError);
    }
    throws(() => decode(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0xff, 1)), DecodeError);
  });

  it("rejects a chunk that would be too large to read back", () => {
    throws(() => encode([new Uint8Array(LIMITS.snapshotPartBytesMax)]), RangeError);
  });
});
