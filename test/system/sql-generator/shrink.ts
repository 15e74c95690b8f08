import { compare, type Failure } from "./compare.ts";
import type { Session } from "./types.ts";

const ROUNDS_MAX = 30;
const CANDIDATES_PER_ROUND = 10;

/** Removes parts of a session for as long as it still differs from SQLite. */
export async function shrink(failure: Failure): Promise<Failure> {
  let smallest = failure;
  let passed = 0;
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const candidates = [...withOneItemLess(smallest.session)].slice(passed, passed + CANDIDATES_PER_ROUND) as Session[];
    if (candidates.length === 0) break;
    const [smaller] = (await compare(candidates, 1)).failures;
    passed += smaller === undefined ? candidates.length : candidates.indexOf(smaller.session);
    smallest = smaller ?? smallest;
  }
  return smallest;
}

/** Yields copies that lack one item of one array. No array becomes empty, because sessions have no empty calls. */
function* withOneItemLess(value: unknown): Generator<unknown> {
  if (typeof value !== "object" || value === null) return;
  if (Array.isArray(value) && value.length > 1) for (const at of value.keys()) yield value.toSpliced(at, 1);
  for (const [key, item] of Object.entries(value)) {
    if (key === "params") continue;
    for (const smaller of withOneItemLess(item))
      yield Array.isArray(value) ? value.with(Number(key), smaller) : { ...value, [key]: smaller };
  }
}
