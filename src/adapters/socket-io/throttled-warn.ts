import { type Env, type Logger, Throttle } from "../../env/index.ts";

/** Logs a warning. `message` must not contain variable data, which goes in `fields`. */
export type Warn = (message: string, fields?: object) => undefined;

const REPEAT_AFTER_MS = 60_000;

/** Logs each message at most once a minute, because most causes repeat with every broadcast. */
export function throttledWarn(env: Env, logger: Logger): Warn {
  const throttle = new Throttle(env.clock, REPEAT_AFTER_MS);
  return (message, fields = {}) => {
    if (throttle.pass(message) !== undefined) logger.warn({ ...fields }, `socket.io: ${message}`);
  };
}
