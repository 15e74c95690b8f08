import type { Env, Logger } from "../../env/index.ts";

/** Logs a warning. `message` must not contain variable data, which goes in `fields`. */
export type Warn = (message: string, fields?: object) => undefined;

const REPEAT_AFTER_MS = 60_000;

/** Logs each message at most once a minute, because most causes repeat with every broadcast. */
export function throttledWarn(env: Env, logger: Logger): Warn {
  const quietUntilMs = new Map<string, number>();
  return (message, fields = {}) => {
    const nowMs = env.clock.monotonicMs();
    if (nowMs < (quietUntilMs.get(message) ?? nowMs)) return;
    quietUntilMs.set(message, nowMs + REPEAT_AFTER_MS);
    logger.warn({ ...fields }, `socket.io: ${message}`);
  };
}
