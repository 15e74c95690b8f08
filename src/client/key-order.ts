import type { Deadline } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { notApplied } from "./protocol.ts";
import { nowMs, within } from "./waits.ts";

/** A retry gets at least this long, so that the deadline does not turn a conflict into an unknown outcome. */
export const RETRY_MS_MIN = 1_000;

/** In workerd, a write stops with the request that made it, so its turn also ends with time. */
type Turn = Readonly<{ ended: Promise<void>; endMs: number }>;
/** By key, the last write that holds up later ones. `undefined` stands for the whole collection. */
export type KeyTurns = Map<unknown, Turn>;

/**
 * An `update` takes two requests, so later writes to its key wait for it here. They would otherwise overtake it, and updates would conflict with each other.
 *
 * @param write - gets the time that is left, and a function that lets the next write start before this one has its result
 */
export async function inKeyOrder<R>(
  connection: ClientConnection,
  name: string,
  givenKey: unknown,
  { signal, timeoutMs = connection.timeoutMs }: Deadline,
  write: (timeoutMs: number, pass: () => void) => Promise<R>,
): Promise<R> {
  const { env, keyTurns } = connection;
  connection.admit();
  const turns: KeyTurns = keyTurns.get(name) ?? new Map();
  const key = turns.has(undefined) ? undefined : givenKey;
  const startMs = nowMs(env);
  const before = (key === undefined ? [...turns.values()] : [turns.get(key)]).filter(
    (one) => one && one.endMs > startMs,
  ) as Turn[];
  const earlierEndMs = Math.max(startMs, ...before.map(({ endMs }) => endMs));
  const earlier = within(env, earlierEndMs - startMs, undefined, Promise.all(before.map(({ ended }) => ended))).then(
    () => true,
  );
  let pass!: () => void;
  const passed = new Promise<void>((resolve) => {
    pass = resolve;
  });
  const deadlineMs = startMs + timeoutMs;
  // A write that gives up must not let the next one overtake those before it.
  const ended: Promise<void> = Promise.all([earlier, passed]).then(() => {
    if (turns.get(key)?.ended === ended && turns.delete(key) && turns.size === 0) keyTurns.delete(name);
  });
  if (key === undefined) turns.clear();
  keyTurns.set(name, turns.set(key, { ended, endMs: Math.max(earlierEndMs, deadlineMs + 2 * RETRY_MS_MIN) }));
  connection.count(1);
  try {
    const isTurn = await within(env, timeoutMs, signal, earlier);
    signal?.throwIfAborted();
    if (!isTurn) throw notApplied("overloaded", "earlier updates of this key lasted until the timeout");
    return await write(Math.max(Math.min(timeoutMs, RETRY_MS_MIN), Math.floor(deadlineMs - nowMs(env))), pass);
  } finally {
    pass();
    connection.count(-1);
  }
}
