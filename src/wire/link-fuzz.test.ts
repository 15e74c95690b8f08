import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../test/support/property.ts";
import { LIMITS } from "../env/index.ts";
import { encodeClose } from "./control-frames.ts";
import { encodeFrame, KIND } from "./frames.ts";
import { HandshakeError } from "./handshake.ts";
import { Bench, DATA, HELLO, Recorder } from "./link-bench.test.ts";

/** Random frames of a peer. Most of them are valid. */
const frame = fc.oneof(
  { weight: 4, arbitrary: fc.uint8Array({ maxLength: 40 }).map((payload) => encodeFrame(DATA, payload)) },
  { weight: 2, arbitrary: fc.constantFrom(KIND.ping, KIND.pong).map((kind) => encodeFrame(kind, new Uint8Array(0))) },
  fc.constant(encodeFrame(KIND.hello, HELLO)),
  fc
    .tuple(fc.nat(600), fc.string({ maxLength: 20 }))
    .map(([code, reason]) => encodeFrame(KIND.close, encodeClose({ code, reason }))),
  fc.tuple(fc.nat(255), fc.uint8Array({ maxLength: 8 })).map(([kind, payload]) => encodeFrame(kind, payload)),
);
const conversation = fc
  .tuple(fc.boolean(), fc.array(frame, { maxLength: 8 }), fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 }))
  .map(([beginsWell, frames, changes]) => {
    const bytes = Buffer.concat([...(beginsWell ? [encodeFrame(KIND.hello, HELLO)] : []), ...frames]);
    for (const [at, value] of changes) if (bytes.length > 0) bytes[at % bytes.length] = value;
    return new Uint8Array(bytes);
  });
const attack = fc.record({
  bytes: fc.oneof({ weight: 4, arbitrary: conversation }, fc.uint8Array()),
  chunkBytesMax: fc.integer({ min: 1, max: 64 }),
  finale: fc.constantFrom("stays silent", "ends", "breaks"),
});

/** Gives bytes to an acceptor. Returns its events, or why it made no link. */
async function suffer(bench: Bench, bytes: Uint8Array, chunkBytesMax: number, finale: string): Promise<string[]> {
  bench.bob.chunkBytesMax = chunkBytesMax;
  const accepted = bench.accept().then(
    (link) => new Recorder(link),
    (error: unknown) => error,
  );
  bench.ada.start({ onData: () => {}, onEnd: () => bench.ada.end(), onDrain: () => {}, onClose: () => {} });
  bench.ada.write(bytes);
  if (finale === "ends") bench.ada.end();
  await bench.world.advance();
  if (finale === "breaks") bench.ada.destroy();
  // Longer than all time limits of a link.
  const patienceMs = LIMITS.handshakeTimeoutMs + LIMITS.keepAliveTimeoutMs + LIMITS.keepAliveIntervalMs;
  await bench.world.advance(patienceMs + LIMITS.closeTimeoutMs);

  const outcome = await accepted;
  if (outcome instanceof Recorder) return outcome.log;
  ok(outcome instanceof HandshakeError, String(outcome));
  return [`refused ${outcome.close.code} by ${outcome.close.by}`];
}

describe("a link that receives arbitrary bytes", () => {
  it("closes exactly once, with a close code, and leaks nothing", async () => {
    await fc.assert(
      fc.asyncProperty(attack, async ({ bytes, chunkBytesMax, finale }) => {
        const bench = new Bench();
        const log = await suffer(bench, bytes, chunkBytesMax, finale);
        deepEqual(bench.bugs, []);
        equal(log.filter((line) => /^(closed|refused) \d+ by (us|peer|none)$/.test(line)).length, 1, log.join("; "));
        ok(/^(closed|refused)/.test(log.at(-1) ?? ""));
        bench.assertQuiet();
      }),
      { numRuns: 150 },
    );
  });

  it("behaves the same however they are chunked", async () => {
    await fc.assert(
      fc.asyncProperty(attack, async ({ bytes, chunkBytesMax }) => {
        const cut = await suffer(new Bench(), bytes, chunkBytesMax, "ends");
        const whole = await suffer(new Bench(), bytes, bytes.length + 1, "ends");
        deepEqual(cut, whole);
      }),
      { numRuns: 100 },
    );
  });
});
