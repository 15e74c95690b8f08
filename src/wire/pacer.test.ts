import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { encodeFrame, KIND } from "./frames.ts";
import { Bench, DATA, FakeWorld, kindsWritten, Recorder, text } from "./link-bench.test.ts";
import { PaceWindow } from "./pace-window.ts";
import { RECEIPT } from "./pacer.ts";
import { CLOSE, type LinkHandlers } from "./types.ts";

const KiB = 1024;

/** Fills the window, and gets the receipts after this delay. Returns the bytes that it sent. */
async function round(world: FakeWorld, window: PaceWindow, delayMs: number, blockedMs = 0): Promise<number> {
  window.refresh();
  let [bytes, marks] = [0, 0];
  for (; window.room > 0; bytes += 16 * KiB) {
    window.onSent(16 * KiB);
    if (window.takeMark()) marks++;
  }
  await world.advance(delayMs);
  for (; marks > 0; marks--) window.onReceipt({ clockMs: world.clock.monotonicMs() + 12_345, blockedMs }, 0);
  return bytes / KiB;
}

async function widths(delaysMs: readonly (number | "quiet")[]): Promise<number[]> {
  const world = new FakeWorld();
  const window = new PaceWindow(world.clock, 1_000);
  const sent: number[] = [];
  for (const delayMs of delaysMs) {
    if (delayMs === "quiet") await world.advance(60_000);
    else sent.push(await round(world, window, delayMs));
  }
  return sent;
}

test("the window to a near peer opens within a few round trips, and stays open through a quiet time", async () => {
  deepEqual(await widths([50, 10, 50, "quiet", 250, "quiet", 250]), [64, 256, 1_024, 4_096, 8_192]);
});

test("the window to a distant peer doubles in each round trip, and starts again after a quiet time", async () => {
  deepEqual(await widths([250, 250, 250, "quiet", 250]), [64, 128, 256, 64]);
});

test("the window grows even if the round trip is longer than half the timeout", async () => {
  const [first = 0, , , last = 0] = await widths([700, 700, 700, 700]);
  ok(last > 1.5 * first, `${first} KiB, and later ${last}`);
});

/** The windows of three rounds with a peer that runs tasks of 400 ms, after one round in which it was free. */
async function busyWidths(roundTripMs: number): Promise<number[]> {
  const world = new FakeWorld();
  const window = new PaceWindow(world.clock, 1_000);
  await round(world, window, roundTripMs);
  const sent: number[] = [];
  while (sent.length < 3) sent.push(await round(world, window, 400, 400));
  return sent;
}

test("the window to a busy peer opens fourfold per task, up to what it can read", async () => {
  deepEqual(await busyWidths(1), [256, 1_024, 2_560]);
});

test("the window to a busy peer on a slow link allows only one task more than the target", async () => {
  deepEqual(await busyWidths(250), [128, 208, 304]);
});

const large = (kibibytes: number): Uint8Array => new Uint8Array(kibibytes * KiB).map((_, at) => 97 + (at % 23));

async function pacedLink(bobsHandlers: Partial<LinkHandlers> = { acceptsPacing: true }) {
  const bench = new Bench();
  const both = Promise.all([
    bench.initiate().then((link) => new Recorder(link)),
    bench.accept().then((link) => new Recorder(link, bobsHandlers)),
  ]);
  await bench.world.advance();
  const [ada, bob] = await both;
  ada.link.pace(1_000);
  return { bench, ada, bob };
}

test("a frame overtakes a large one that is held back, and all others keep their order", async () => {
  const { bench, ada, bob } = await pacedLink();
  equal(ada.link.send(DATA, large(600)), true);
  ada.link.send(DATA, text("behind"));
  equal(ada.link.send(DATA, large(700)), false);
  ada.link.sendAhead(DATA, text("ahead"));
  for (let turn = 0; turn < 100; turn++) await bench.world.advance();
  deepEqual(bob.log, ["ahead", "16: 614400 bytes", "behind", "16: 716800 bytes"]);
  ok(ada.log.includes("drain"));
  equal(ada.link.queuedBytes, 0);
});

test("a link that closes first delivers what it held back, byte for byte", async () => {
  const payloads: Uint8Array[] = [];
  const { bench, ada } = await pacedLink({ acceptsPacing: true, onFrame: (_kind, bytes) => payloads.push(bytes) });
  const sent = [large(200), large(64), large(1)];
  for (const payload of sent) ada.link.send(DATA, payload);
  void ada.link.close(CLOSE.cancelled, "done");
  await bench.world.advance(10);
  deepEqual(payloads, sent);
  bench.assertQuiet();
});

test("small frames cause no marks", async () => {
  const { bench, ada } = await pacedLink();
  for (let count = 0; count < 1_000; count++) ada.link.send(DATA, new Uint8Array(100));
  await bench.world.advance();
  ok(!kindsWritten(bench.ada).includes(KIND.mark));
});

const header = (kind: number, bytes: number): Uint8Array => encodeFrame(kind, new Uint8Array(bytes)).subarray(0, 6);

for (const [what, acceptsPacing, frame] of [
  ["a piece that was not agreed on", false, encodeFrame(KIND.piece, header(DATA, 10))],
  ["a receipt without a mark", true, encodeFrame(KIND.receipt, new Uint8Array(4))],
  ["pieces of a frame that is too large", true, encodeFrame(KIND.piece, header(DATA, 2_000 * KiB))],
  ["pieces of a frame of the link", true, encodeFrame(KIND.piece, header(KIND.ping, 0))],
] as const) {
  test(`${what} closes the link`, async () => {
    const { bench, bob } = await pacedLink({ acceptsPacing });
    bob.link.pace(1_000);
    bench.ada.write(frame);
    await bench.world.advance(10);
    deepEqual(bob.log, [`closed ${CLOSE.protocolViolation} by us`]);
  });
}

test("a receipt appends the blocked time only if it is known", () => {
  deepEqual(RECEIPT.decode(Uint8Array.of(7, 7, 7, 7)), { clockMs: 0x07070707 });
  deepEqual([...RECEIPT.encode({ clockMs: 0x07070707, blockedMs: 0 })], [7, 7, 7, 7, 0, 0, 0, 0]);
});
