import { type CollectionsState, TURN_MS } from "../../../../src/collections/state/index.ts";
import { RunViolation } from "../../invariants/index.ts";

const CHECK_EVERY_MS = TURN_MS / 20;

/**
 * Runs contended work while nothing fails. A call must then use its turn in the group's line long before that expires.
 *
 * @param state - of any member
 * @throws RunViolation
 */
export async function expectTurnsUsed(
  sleep: (ms: number) => Promise<void>,
  state: () => Promise<CollectionsState>,
  work: Promise<unknown>,
): Promise<void> {
  let isOver = false;
  const ended = work.finally(() => {
    isOver = true;
  });
  ended.catch(() => {});
  const firstForMs = new WeakMap<object, number>();
  for (; !isOver; await sleep(CHECK_EVERY_MS)) {
    const { line } = await state();
    for (const place of line.all) {
      const ms = line.isFirst(place.client, place.number) ? (firstForMs.get(place) ?? 0) + CHECK_EVERY_MS : 0;
      firstForMs.set(place, ms);
      if (ms >= 0.9 * TURN_MS)
        throw new RunViolation("turns-are-used", `call ${place.client}/${place.number} has had its turn for ${ms} ms`);
    }
  }
  await ended;
}
