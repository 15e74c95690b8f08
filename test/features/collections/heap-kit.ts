// Measures the heap, so a file that uses this needs a separate process.
import { ok } from "node:assert/strict";
import { setFlagsFromString } from "node:v8";
import {
  type CollectionsState,
  collectionsMachine,
  LeasedKeyIndex,
  type Operation,
} from "../../../src/collections/state/index.ts";
import { runtimeOf } from "../../../src/groups/index.ts";
import { UniqueId } from "../../../src/identity/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { gc } from "../../support/gc.ts";

// Otherwise unused code is collected during a measurement.
setFlagsFromString("--no-flush-bytecode");
export const ID = UniqueId.from("test");
const COUNT = 6_000;
export const CLIENT = 2 ** 47;

export type Shape = (i: number, count: number) => Operation | Operation[];

function heapBytes(): number {
  gc();
  gc();
  // The index of a large map is in typed arrays.
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Applies the operations as a member does, from their bytes. */
function filled(operationOf: Shape, count: number): CollectionsState {
  const runtime = runtimeOf(collectionsMachine());
  const machine = runtime.create();
  const context = { term: 1, timeMs: 1.7e12, version: 2, groupId: ID, networkId: ID, random: () => 0 };
  (machine.query("state") as CollectionsState).ownKeys = new LeasedKeyIndex(CLIENT);
  const writer = new ByteWriter();
  for (let call = 1; call <= count; call++) {
    const operations = [operationOf(call, count)].flat();
    const write = { client: CLIENT, call, settled: call - 1, first: call, doubtful: [], preconditions: [], operations };
    runtime.writeCommand(writer, write);
    const bytes = writer.finish();
    const command = runtime.readCommand(new ByteReader(bytes), bytes.length);
    machine.apply(command, Object.assign(context, { position: call, index: call }));
  }
  return machine.query("state") as CollectionsState;
}

/**
 * Checks that the memory that counts toward `maxBytes` is within a factor of 1.5 of the heap.
 *
 * @param compact - shapes that may count about twice their heap
 */
export function compareWithHeap(shapes: Readonly<Record<string, Shape>>, compact: readonly string[] = []): void {
  // The first state warms up the code. A state stays reachable until its shape has been measured.
  const states = [filled(Object.values(shapes)[0] as Shape, COUNT)];
  const measure = (operationOf: Shape, count: number): number => {
    const before = heapBytes();
    const state = filled(operationOf, count);
    states.push(state);
    return (heapBytes() - before) / state.bytes;
  };
  const wrong = Object.entries(shapes).flatMap(([shape, operationOf]) => {
    const isWrong = (ratio: number): boolean => ratio > 1.5 || ratio < (compact.includes(shape) ? 0.45 : 1 / 1.5);
    // The heap occasionally varies by about 400 KB for unrelated reasons, so take the median of three, and make small states larger.
    const count = filled(operationOf, COUNT).bytes < 1_500_000 ? 4 * COUNT : COUNT;
    const ratios = [measure(operationOf, count), measure(operationOf, count)];
    // If two ratios are within the bounds, so is the median, whatever the third is.
    if (ratios.some(isWrong)) ratios.push(measure(operationOf, count));
    states.length = 0;
    const [, ratio = 0] = ratios.sort((a, b) => a - b);
    return isWrong(ratio) ? [{ shape, ratio }] : [];
  });
  ok(wrong.length === 0, JSON.stringify(wrong));
}
