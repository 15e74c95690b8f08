import { getHeapStatistics } from "node:v8";
import { DecodeError } from "../../../src/wire/index.ts";
import { FuzzRandom } from "./fuzz-random.ts";
import { makeInput } from "./mutate.ts";
import type { FuzzTarget } from "./target.ts";

/**
 * Limits of one decode. They are generous, since they should only catch costs that grow with a number in the input, or
 * with the square of its length.
 */
const DECODE_MS_MAX = 300;
const ALLOCATED_BYTES_MAX = 8 * 1024 * 1024;
/** A slow decode is measured again, since another process may have slowed it down. */
const MEASURED_TIMES = 3;
const VALID_INPUTS = 64;
const FAILURES_MAX = 20;

export interface TargetCount {
  inputs: number;
  accepted: number;
  refused: number;
}

export interface Failure {
  readonly decoder: string;
  readonly reason: string;
  readonly hex: string;
}

export interface FuzzReport {
  readonly inputs: number;
  readonly decoders: Readonly<Record<string, TargetCount>>;
  readonly failed: number;
  /** At most `FAILURES_MAX` failures. */
  readonly failures: readonly Failure[];
}

/** Gives `inputs` inputs to the targets in turn. One seed always gives the same inputs. */
export function fuzz(targets: readonly FuzzTarget[], inputs: number, seed: number): FuzzReport {
  const plans = targets.map((target, place) => {
    // The inputs of a target depend only on the seed and on its place in the list, not on the number of inputs of the
    // others.
    const chance = new FuzzRandom(seed * 1_000 + place);
    // Copied, since some targets make a `Buffer`. Its `slice` shares memory, so a mutation would change the original.
    const valid = Array.from(
      { length: target.validInputs ?? VALID_INPUTS },
      (_, number) => new Uint8Array(target.make(chance, number)),
    );
    return { target, chance, valid, count: { inputs: 0, accepted: 0, refused: 0 } };
  });
  const failures: Failure[] = [];
  let failed = 0;
  for (let number = 0; number < inputs; number++) {
    const { target, chance, valid, count } = plans[number % plans.length] as (typeof plans)[number];
    const input = makeInput(chance, valid);
    const verdict = evaluate(target, input);
    count.inputs++;
    if (verdict === "accepted") count.accepted++;
    else if (verdict === "refused") count.refused++;
    else {
      failed++;
      const hex = Buffer.from(input).toString("hex");
      if (failures.length < FAILURES_MAX) failures.push({ decoder: target.name, reason: verdict.reason, hex });
    }
  }
  const decoders = Object.fromEntries(plans.map(({ target, count }) => [target.name, count]));
  return { inputs, decoders, failed, failures };
}

type Verdict = "accepted" | "refused" | { readonly reason: string };

function evaluate(target: FuzzTarget, input: Uint8Array): Verdict {
  let verdict: Verdict = "refused";
  let leastMs = Number.POSITIVE_INFINITY;
  let leastBytes = Number.POSITIVE_INFINITY;
  for (let time = 0; time < MEASURED_TIMES; time++) {
    // The decoder gets a copy, which it must not change.
    const given = input.slice();
    const bytesBefore = allocatedBytes();
    const startMs = performance.now();
    verdict = attempt(target, given);
    leastMs = Math.min(leastMs, performance.now() - startMs);
    leastBytes = Math.min(leastBytes, allocatedBytes() - bytesBefore);
    if (typeof verdict === "object") return verdict;
    if (Buffer.compare(given, input) !== 0) return { reason: "changed its input" };
    if (leastMs <= DECODE_MS_MAX && leastBytes <= ALLOCATED_BYTES_MAX) return verdict;
  }
  if (leastMs > DECODE_MS_MAX) return { reason: `took ${Math.round(leastMs)} ms` };
  return { reason: `allocated ${leastBytes} bytes for ${input.length}` };
}

function attempt(target: FuzzTarget, input: Uint8Array): Verdict {
  try {
    return target.decode(input) === undefined ? "refused" : "accepted";
  } catch (error) {
    if (error instanceof DecodeError) return "refused";
    return { reason: error instanceof Error ? `${error.name}: ${error.message}` : `threw ${String(error)}` };
  }
}

/**
 * Bytes that are allocated now. A garbage collection between two calls makes the difference too small and never too
 * large. Large blocks survive small collections.
 */
function allocatedBytes(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}
