import { MosaikError } from "../../../src/env/index.ts";
import { parsedBytesOf, parseRequest } from "../../../src/gateway/request.ts";
import { CALLS, WATCHES } from "../../compat/gateway/samples.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import type { FuzzTarget } from "./target.ts";

export const requestTargets: readonly FuzzTarget[] = [
  {
    name: "gateway-body",
    validInputs: 256,
    make(chance) {
      const calls = chance.list(3, () => drawCall(chance));
      return Buffer.from(JSON.stringify(chance.isOneIn(8) ? drawWatch(chance) : { ...HEAD, calls }));
    },
    decode(bytes) {
      try {
        parsedBytesOf(Buffer.from(bytes));
        return parseRequest(Buffer.from(bytes));
      } catch (error) {
        if (MosaikError.is(error, "bad-option")) return undefined;
        throw error;
      }
    },
  },
];

export const HEAD = { session: "a-fuzzed-session", seq: 1, timeoutMs: 1_000, consistency: "weak", atLeast: 0 };

const NUMBERS = [
  0,
  1,
  2,
  -1,
  0.5,
  1e-9,
  255,
  5_000,
  65_536,
  2 ** 31,
  2 ** 32,
  2 ** 40,
  2 ** 53 - 1,
  1 - 2 ** 53,
  1e308,
];
const TEXTS = [
  "",
  "a",
  "n",
  "job",
  "\0",
  "\ud800",
  "😀",
  "__proto__",
  "constructor",
  "é".repeat(600),
  "x".repeat(70_000),
];
const TAGGED = [
  ...["NaN", "Infinity", "-Infinity", "-0"].map(($number) => ({ $number })),
  ...["0", "-1", "9".repeat(40)].map(($bigint) => ({ $bigint })),
  ...[
    { $undefined: true },
    { $date: "2026-01-01T00:00:00.000Z" },
    { $bytes: "AAEC" },
    { $set: [1] },
    { $map: [[{}, 1]] },
  ],
];
const OTHERS: readonly unknown[] = [
  null,
  true,
  false,
  [],
  {},
  { length: 2 ** 32 },
  { toString: 1 },
  [{ queue: "queue", id: "job" }],
  ["job"],
];
const OPTIONS = [
  ...new Set(JSON.stringify([CALLS, WATCHES]).match(/\w+(?=":)/g)),
  ...["__proto__", "backoffMs", "at", "replace", "stack", "isTimeout", "sentAt", "history", "signal"],
];

/** A sample that is usually damaged. Some are wrapped in a transaction, whose operations the group applies together. */
export function drawCall(chance: FuzzRandom): readonly unknown[] {
  if (chance.isOneIn(10)) return ["", "transaction", { writes: chance.list(5, () => drawCall(chance)) }];
  const [collection, method, ...input] = chance.pick(CALLS);
  const target = chance.isOneIn(20) ? chance.pick(CALLS)[0] : collection;
  return [target, method, ...(chance.isOneIn(3) ? input : damageInside(chance, input))];
}

export function drawWatch(chance: FuzzRandom): object {
  return { watch: damageInside(chance, chance.pick(WATCHES)) };
}

/** Replaces, adds or removes one part, at any depth. */
export function damageInside<T extends object>(chance: FuzzRandom, value: T): T {
  const entries = Object.entries(value);
  const at = chance.below(entries.length + 1);
  const entry = entries[at];
  if (entry === undefined) entries.push([chance.pick(OPTIONS), damage(chance, Array.isArray(value) ? {} : 0)]);
  else if (chance.isOneIn(8)) entries.splice(at, 1);
  else entry[1] = damage(chance, entry[1]);
  return (Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries)) as T;
}

/** Mostly keeps the type, so that the value gets past the first check. */
function damage(chance: FuzzRandom, value: unknown): unknown {
  if (chance.isOneIn(3)) return chance.pick(chance.pick<readonly unknown[]>([NUMBERS, TEXTS, TAGGED, TAGGED, OTHERS]));
  if (typeof value === "object" && value !== null) return damageInside(chance, value);
  return chance.pick<unknown>(typeof value === "string" ? TEXTS : NUMBERS);
}
