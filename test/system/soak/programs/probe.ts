// Answers the harness's requests for a sample. It is preloaded, so that it also measures the `mosaik` command.
import { readdirSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { getHeapCodeStatistics } from "node:v8";
import { isMainThread } from "node:worker_threads";
import { gc } from "../../../support/gc.ts";
import type { Details, Phase, Usage } from "../sample.ts";

let details = (): Details | Promise<Details> => ({});
let enterPhase = (_phase: Phase): void => {};

export function addToSamples(source: typeof details): void {
  details = source;
}

export function onPhase(listener: (phase: Phase) => void): void {
  enterPhase = listener;
}

async function measure(): Promise<Usage & Details> {
  // Buffers are freed in the background, and the second collection waits for that.
  gc();
  await setImmediate();
  gc();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  const code = getHeapCodeStatistics();
  const heapBytes = heapUsed - code.code_and_metadata_size - code.bytecode_and_metadata_size;
  const descriptors = readdirSync("/dev/fd").length;
  return { heapBytes, bufferBytes: arrayBuffers, rssBytes: rss, descriptors, ...(await details()) };
}

if (isMainThread) {
  process.on("message", async ({ id, phase }: { id: number; phase?: Phase }) =>
    process.send?.({ id, result: phase ? enterPhase(phase) : await measure() }),
  );
  process.on("disconnect", () => process.exit(3));
  process.channel?.unref();
}
