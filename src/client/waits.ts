import { type ClockReading, type LeaseEnv, readClocks } from "../collections/index.ts";
import { onceAborted, type Random } from "../env/index.ts";

/** The part of `Env` that a client needs. */
export type ClientEnv = LeaseEnv & {
  readonly random: Pick<Random, "below" | "bytes">;
  readonly warn?: (message: string) => void;
};

export function ignore(): undefined {}

export function nowMs(env: ClientEnv): number {
  return env.clock.monotonicUs() / 1_000;
}

/**
 * The time since a reading, by the clock that has advanced more. The monotonic one may stop while the host is
 * suspended.
 */
export function msSince(env: ClientEnv, reading: ClockReading): number {
  const { us, wallMs } = readClocks(env);
  return Math.max((us - reading.us) / 1_000, wallMs - reading.wallMs);
}

/** A random delay that doubles with each failure, up to half a second. */
export function retryDelayMs(env: ClientEnv, failures: number): number {
  const shortestMs = 2 ** Math.min(failures, 8);
  return shortestMs + env.random.below(shortestMs);
}

/** Waits until `start` settles the wait. Resolves with `undefined` if the time passes or the signal aborts first. */
export async function wait<T>(
  env: ClientEnv,
  ms: number,
  signal?: AbortSignal,
  start?: (resolve: (value?: T) => void, reject: (error: unknown) => void) => void,
): Promise<T | undefined> {
  let end!: () => void;
  const ended = new Promise<T | undefined>((resolve, reject) => {
    end = () => resolve(undefined);
    start?.(resolve, reject);
  });
  const timer = env.after(Math.max(1, ms), end);
  const stopListening = onceAborted(signal, end);
  try {
    return await ended;
  } finally {
    timer.cancel();
    stopListening();
  }
}

/** Waits before the next attempt, or until the signal aborts. */
export function backOff(env: ClientEnv, failures: number, signal: AbortSignal | undefined): Promise<unknown> {
  return wait(env, retryDelayMs(env, failures), signal);
}

/** The promise's result, or `undefined` if the time passes or the signal aborts first. */
export function within<T>(
  env: ClientEnv,
  ms: number,
  signal: AbortSignal | undefined,
  promise: Promise<T>,
): Promise<T | undefined> {
  return wait<T>(env, ms, signal, (resolve, reject) => promise.then(resolve, reject));
}

/** Resolves with `true` once the promise does, or with `undefined` if the time passes or the signal aborts first. */
export function endsWithin(
  env: ClientEnv,
  ms: number,
  signal: AbortSignal | undefined,
  promise: Promise<unknown>,
): Promise<true | undefined> {
  const ended = promise.then(() => true as const);
  return within(env, ms, signal, ended);
}
