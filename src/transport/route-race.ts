import { type Env, type Timer, whenAborted } from "../env/index.ts";
import { DialError } from "./types.ts";

/** The next route is tried if no connection is accepted for this long. */
export const ROUTE_HEAD_START_MS = 1_000;

/** Reports the connections of a route: `true` when one is accepted, and `false` when an accepted one fails. */
export type OnProgress = (isAccepted: boolean) => void;
/** One way to a peer: its addresses, or one of its relays. The promise must settle, soon after `signal` aborts. */
export type DialRoute<T> = (signal: AbortSignal, onProgress: OnProgress) => Promise<T>;

export interface RouteRaceInit<T> {
  readonly env: Env;
  readonly signal: AbortSignal;
  /** Returns the next route, or undefined if there is none at present. */
  readonly next: () => DialRoute<T> | undefined;
  /** The head start of the first route. */
  readonly firstMs: number;
  /** Receives a result that arrived after another one had won. */
  readonly discard: (late: T) => void;
}

/**
 * Tries routes in order. The next one starts when a route fails, or when none has a handshake in flight after a head
 * start. Any failure other than a `DialError` ends the race, because the peer would reject us on every route.
 *
 * @throws the last `DialError` if all routes fail; the reason of the signal
 */
export function raceRoutes<T>({ env, signal, next, firstMs, discard }: RouteRaceInit<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    /** The routes in flight, each with its number of accepted connections. */
    const running = new Map<AbortController, number>();
    let timer: Timer | undefined;
    let isOver = false;
    const end = (settle: () => void): void => {
      isOver = true;
      timer?.cancel();
      endListening();
      for (const controller of running.keys()) controller.abort(new DialError("unreachable", "the dial has ended"));
      settle();
    };
    const wait = (delayMs: number): void => {
      timer?.cancel();
      timer = env.after(delayMs, () => {
        // The second timer fires after pending input was read. On a busy host the answer may have arrived already.
        timer = env.after(0, startNext);
      });
    };
    const startNext = (): void => {
      const route = [...running.values()].some((accepted) => accepted > 0) ? undefined : next();
      if (route !== undefined) start(route);
      wait(ROUTE_HEAD_START_MS);
    };
    const start = (route: DialRoute<T>): void => {
      const controller = new AbortController();
      running.set(controller, 0);
      const onProgress = (isAccepted: boolean): void => {
        const accepted = running.get(controller);
        if (accepted !== undefined) running.set(controller, accepted + (isAccepted ? 1 : -1));
      };
      route(controller.signal, onProgress).then(
        (winner) => {
          running.delete(controller);
          if (isOver) discard(winner);
          else end(() => resolve(winner));
        },
        (cause: unknown) => {
          running.delete(controller);
          if (isOver) return;
          if (cause instanceof DialError) startNext();
          if (!(cause instanceof DialError) || running.size === 0) end(() => reject(cause));
        },
      );
    };
    const endListening = whenAborted(signal, (reason) => end(() => reject(reason)));
    startNext();
    wait(firstMs);
  });
}

/**
 * Runs one attempt of a route, and reports its progress.
 *
 * @param listeners - also called when the connection is accepted
 */
export function withProgress<T>(
  onProgress: OnProgress,
  listeners: readonly (() => void)[],
  attempt: (onAnswer: () => void) => Promise<T>,
): Promise<T> {
  let isAccepted = false;
  const attempted = attempt(() => {
    if (!isAccepted) onProgress(true);
    isAccepted = true;
    for (const listener of listeners) listener();
  });
  attempted.catch(() => isAccepted && onProgress(false));
  return attempted;
}
