import { equal } from "node:assert/strict";
import { test } from "node:test";
import { peer } from "../../../test/support/groups/kit.ts";
import type { ByteStreamHandlers } from "../../wire/index.ts";
import type { Connection } from "../types.ts";
import { MovableConnection } from "./movable-connection.ts";

const MIB = 2 ** 20;
const RELAY = peer("relay");

/** A connection whose incoming bytes the test delivers. */
function scripted(relay: Connection["relay"]) {
  let handlers: ByteStreamHandlers | undefined;
  const state = { isPaused: false };
  const parts: Partial<Connection> = {
    relay,
    start: (given) => void (handlers = given),
    pause: () => void (state.isPaused = true),
    resume: () => void (state.isPaused = false),
    write: () => true,
    end: () => {},
    exportKey: (_label, _context, length) => new Uint8Array(length),
  };
  return { connection: parts as Connection, state, deliver: (bytes: Uint8Array) => handlers?.onData(bytes) };
}

/** Moves a paused connection whose circuit still holds so much, and returns how much of that it takes. */
function drainedMib(heldMib: number): number {
  const [circuit, stream] = [scripted(RELAY), scripted(undefined)];
  const movable = MovableConnection.ifRelayed(circuit.connection) as MovableConnection;
  movable.start({ onData() {}, onEnd() {}, onDrain() {}, onClose() {} });
  movable.pause();
  movable.move(() => stream.connection);
  const header = Buffer.alloc(24);
  header.writeBigUInt64BE(BigInt(heldMib * MIB), 16);
  stream.deliver(header);
  const chunk = new Uint8Array(MIB);
  let count = 0;
  for (; count < heldMib && !circuit.state.isPaused; count++) circuit.deliver(chunk);
  equal(movable.relay, count === heldMib ? undefined : RELAY);
  return count;
}

// The simulator's connections buffer at most 4 MiB, so no story reaches these sizes.
test("a paused link leaves the relay even if both connections of its circuit have full buffers", () => {
  equal(drainedMib(72), 72);
});

test("a paused link takes nothing from a peer that announces more than a circuit can hold", () => {
  equal(drainedMib(1_000), 0);
});
