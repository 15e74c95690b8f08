import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import * as entries from "../../../src/groups/log/entry-codec.ts";
import * as sessions from "../../../src/groups/log/session-table.ts";
import { ChunkList } from "../../../src/groups/machine/plain/plain-chunks.ts";
import { decodeFrame, decodeHello, encodeFrame, encodeHello } from "../../../src/groups/peers/frames.ts";
import * as format from "../../../src/groups/replica/snapshot-format.ts";
import { commandsOf } from "../../support/groups/fixtures.ts";
import { ENTRIES, FRAMES, HELLO, SNAPSHOT, snapshotOf } from "./samples.ts";

/** Hex digits, as 0.1.0 wrote them (`record.ts`). */
const RECORDED: {
  readonly hello: string;
  readonly frames: Readonly<Record<string, { readonly kind: number; readonly payload: string }>>;
  readonly entries: Readonly<Record<string, string>>;
  readonly snapshot: string;
} = JSON.parse(readFileSync(join(import.meta.dirname, "messages.json"), "utf8"));

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bytesOf = (digits: string): Uint8Array => Uint8Array.from(Buffer.from(digits, "hex"));
/** Where the batches of a frame lie in a buffer does not matter. */
const shown = (value: unknown): unknown =>
  value !== null && typeof value === "object" && "batches" in value
    ? { ...value, batches: (value.batches as Parameters<typeof commandsOf>[0][]).map(commandsOf) }
    : value;

/** Later versions append a second byte of flags to a status, which is the end of its message. 0.1.0 skips it. */
const APPENDED = "00";

describe("messages of 0.1.0", () => {
  it("a bond's hello is read, and written to the byte", () => {
    deepEqual(decodeHello(bytesOf(RECORDED.hello)), HELLO);
    equal(hex(encodeHello(HELLO)), RECORDED.hello + APPENDED);
  });

  for (const [name, frame] of Object.entries(FRAMES)) {
    it(`the frame \`${name}\` is read, and written to the byte`, () => {
      const { kind, payload } = RECORDED.frames[name] as { kind: number; payload: string };
      deepEqual(shown(decodeFrame(kind, bytesOf(payload))), shown(frame));
      const written = encodeFrame(frame);
      equal(written.kind, kind);
      equal(hex(written.payload), frame.type === "status" ? payload + APPENDED : payload);
    });
  }

  for (const [name, { value, write, read }] of Object.entries(ENTRIES)) {
    it(`an entry \`${name}\` is read, and written to the byte`, () => {
      const recorded = RECORDED.entries[name] as string;
      deepEqual(read(entries, bytesOf(recorded)), value);
      equal(hex(write(entries)), recorded);
    });
  }

  it("a snapshot is read, and written to the byte", () => {
    const decoder = new format.SnapshotDecoder(new ChunkList());
    decoder.push(bytesOf(RECORDED.snapshot));
    const { sessions: table, chunks, ...facts } = decoder.end();
    deepEqual(facts, SNAPSHOT.facts);
    deepEqual([...table.open], SNAPSHOT.sessions.open);
    deepEqual([...table.ended], SNAPSHOT.sessions.ended);
    deepEqual([...chunks], SNAPSHOT.chunks);
    equal(hex(snapshotOf(SNAPSHOT, format, sessions)), RECORDED.snapshot);
  });
});
