// An `update` takes two requests, so later writes to its key wait for it here. They would otherwise overtake it, and
// updates would conflict with each other.
import { type KindMethods, METHODS } from "../collections/index.ts";
import { type Deadline, deferred } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { notApplied } from "./protocol.ts";
import type { Answered, SendOptions } from "./sender.ts";
import { endsWithin, nowMs, within } from "./waits.ts";

/** A retry gets at least this long, so that the deadline does not turn a conflict into an unknown outcome. */
export const RETRY_MS_MIN = 1_000;
/** The key of a cell, whose writes have a value where others have their key. */
export const CELL = Symbol();

/**
 * What a write changes. Without a key, that is the whole collection, unless a read reveals the kind: see
 * `written-keys.ts`.
 */
export type WriteTarget = readonly [collection: string, key?: unknown, method?: string, input?: readonly unknown[]];
/** In workerd, a write stops with the request that made it, so its turn also ends with time. */
type Turn = Readonly<{ ended: Promise<unknown>; endMs: number }>;
/** By key, the last write that holds up later ones. */
export type KeyTurns = Map<unknown, Turn>;

/** Only the writes of a map are ordered by key. The first argument of a list's or a cell's is a value. */
export function targetOf(collection: string, method: string, input: readonly unknown[]): WriteTarget {
  const { keyWrites }: KindMethods = METHODS.map;
  // A `set` with one argument is that of a cell.
  const hasKey = keyWrites?.[method] && (method !== "set" || input.length > 1);
  return [collection, hasKey && typeof input[0] !== "object" ? input[0] : undefined, method, input];
}

/** Whether a write can change what a read of this key finds. A cell's read has no key. */
export function overlaps([collection, written]: WriteTarget, name: string, key: unknown): boolean {
  return collection === name && (written === undefined || key === undefined || written === key);
}

/** The writes that are ahead at these targets, as one turn. Undefined if there are none. */
export function turnBefore({ env, keyTurns }: ClientConnection, targets: readonly WriteTarget[]): Turn | undefined {
  const startMs = nowMs(env);
  const ahead = targets
    .flatMap(([name, key]) => {
      const turns: KeyTurns = keyTurns.get(name) ?? new Map();
      return key === undefined ? [...turns.values()] : [key, CELL, undefined].map((one) => turns.get(one));
    })
    .filter((turn) => turn && turn.endMs > startMs) as Turn[];
  if (ahead.length === 0) return undefined;
  const endMs = Math.max(...ahead.map((turn) => turn.endMs));
  return { endMs, ended: within(env, endMs - startMs, undefined, Promise.all(ahead.map(({ ended }) => ended))) };
}

/** Sends a read. A strong one first waits for this client's earlier writes to the collection. */
export function readInOrder<R>(
  connection: ClientConnection,
  name: string,
  text: string,
  options: SendOptions = {},
): Promise<Answered<R>> {
  const ended = !connection.isWeak && connection.openWrites.ended(name);
  if (!ended) return connection.call("read", text, options);
  if (!options.isInternal) connection.admit();
  return takeTurn(connection, [], { ended, endMs: 0 }, options, (timeoutMs) =>
    connection.call("read", text, { ...options, timeoutMs, isInternal: true }),
  );
}

/** Sends a write, after the updates that are ahead of it, and before later strong reads. */
export function writeInOrder(
  connection: ClientConnection,
  targets: readonly WriteTarget[],
  text: string,
  options: SendOptions,
): Promise<Answered> {
  const written = writeAfterUpdates(connection, targets, text, options);
  const timeoutMs = (options.timeoutMs ?? connection.timeoutMs) + RETRY_MS_MIN;
  for (const [name] of targets) connection.openWrites.add(name, written, timeoutMs);
  connection.tracker.onWrite?.(targets);
  return written;
}

function writeAfterUpdates(
  connection: ClientConnection,
  targets: readonly WriteTarget[],
  text: string,
  options: SendOptions,
): Promise<Answered> {
  const before = connection.keyTurns.size > 0 && turnBefore(connection, targets);
  if (!before) return connection.call("write", text, options);
  if (!options.isInternal) connection.admit();
  // A transaction's `set` with options may be that of a cell.
  const held = targets.length > 1 ? targets.map(([name]): WriteTarget => [name]) : targets;
  return takeTurn(connection, held, before, options, (timeoutMs, pass) => {
    pass();
    return connection.call("write", text, { ...options, timeoutMs, isInternal: true });
  });
}

/**
 * @param write - gets the time that is left, and a function that lets the next write start before this one has its
 * result
 */
export async function takeTurn<R>(
  connection: ClientConnection,
  targets: readonly WriteTarget[],
  before: Turn | undefined,
  { signal, timeoutMs = connection.timeoutMs }: Deadline,
  write: (timeoutMs: number, pass: () => void) => Promise<R>,
): Promise<R> {
  const { env, keyTurns, gateways } = connection;
  const deadlineMs = nowMs(env) + timeoutMs;
  const { promise: passed, resolve: pass } = deferred();
  // A write that gives up must not let the next one overtake those before it.
  const ended = Promise.all([before?.ended, passed]);
  const turn = { ended, endMs: Math.max(before?.endMs ?? 0, deadlineMs + 2 * RETRY_MS_MIN) };
  for (const [name, givenKey] of targets) {
    const turns: KeyTurns = keyTurns.get(name) ?? new Map();
    const key = turns.has(CELL) ? CELL : givenKey;
    keyTurns.set(name, turns.set(key, turn));
    void ended.then(() => {
      if (turns.get(key) !== turn) return;
      turns.delete(key);
      if (turns.size === 0) keyTurns.delete(name);
    });
  }
  connection.count(1);
  try {
    const isTurn = !before || (await endsWithin(env, timeoutMs, signal, before.ended));
    signal?.throwIfAborted();
    if (!isTurn)
      throw notApplied(gateways.isFailing ? "group-offline" : "overloaded", "earlier writes of this client timed out");
    const leftMs = Math.floor(deadlineMs - nowMs(env));
    const leastMs = Math.min(timeoutMs, RETRY_MS_MIN);
    return await write(Math.max(leastMs, leftMs), pass);
  } finally {
    pass();
    connection.count(-1);
  }
}
