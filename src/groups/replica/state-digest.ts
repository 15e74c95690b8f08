import type { Env, Scope } from "../../env/index.ts";
import { digestOfChunk } from "./digest.ts";
import type { Replica } from "./replica.ts";
import { nextTurn, workSlice } from "./slices.ts";

/** The longest that commands may be blocked. They are blocked on all members at the same time. */
const READING_MS_MAX = 200;
/** The time limit for the digest of a captured state, because all members must report theirs at about the same time. */
const CAPTURED_MS_MAX = 1_000;

/**
 * Computes a 32-bit digest of the state, reading it in slices. Chunk order is ignored, because a restored state machine may yield a different order. A state
 * that takes too long is not compared. See `Replica.capturesState` for whether entries may be applied meanwhile.
 *
 * @param isWanted - checked between slices
 * @returns undefined if the state machine cannot provide its state, if it takes too long, or if the digest is no longer wanted
 * @throws whatever the state machine's `snapshot` throws, and `not-encodable`
 */
export async function stateDigest(
  { env, scope }: { readonly env: Env; readonly scope: Scope },
  replica: Replica,
  isWanted: () => boolean,
): Promise<number | undefined> {
  const chunks = replica.chunks()?.[Symbol.iterator]();
  if (chunks === undefined) return undefined;
  const endUs = env.clock.monotonicUs() + (replica.capturesState ? CAPTURED_MS_MAX : READING_MS_MAX) * 1_000;
  let sum = 0;
  const addNext = (): boolean => {
    const { done, value } = chunks.next();
    if (done !== true) sum = (sum + digestOfChunk(value)) >>> 0;
    return done === true;
  };
  try {
    while (!workSlice(env, addNext)) {
      if (!(await nextTurn(scope)) || !isWanted() || env.clock.monotonicUs() > endUs) return undefined;
    }
  } finally {
    // Runs the `finally` blocks of a `snapshot` generator that was not read to its end.
    chunks.return?.();
  }
  return sum;
}
