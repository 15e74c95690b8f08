import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "../../env/index.ts";
import { HandlerPacer, SLICE_US } from "./handler-pacer.ts";

test("a worker is woken if the slice runs out between the start of a pass and its request", async () => {
  let [nowUs, wakes] = [0, 0];
  const caughtUp = Promise.resolve();
  const pacer = new HandlerPacer({
    clock: clockOf({ monotonicUs: () => nowUs, wallMs: () => 0 }),
    catchUp: () => caughtUp,
  });
  const worker = { quickStarts: 0, wake: () => void wakes++ };
  pacer.beginPass();
  equal(pacer.admit(worker), true);
  pacer.endPass();
  nowUs = SLICE_US - 1;
  pacer.beginPass();
  nowUs = SLICE_US;
  equal(pacer.admit(worker), false);
  pacer.endPass();
  wakes = 0;
  await caughtUp;
  deepEqual([wakes, pacer.admit(worker)], [1, true]);
});
