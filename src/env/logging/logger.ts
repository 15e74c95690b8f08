import { loggableFields } from "./loggable.ts";

/**
 * Receives log lines. pino and `console` work without an adapter. Errors are passed in the `cause` field.
 *
 * winston takes its arguments in the other order: `{ warn: (fields, message) => winston.warn(message, fields), ... }`.
 *
 * `fields` never contains secrets or payloads.
 */
export type Logger = Readonly<Record<"debug" | "info" | "warn" | "error", (fields: object, message: string) => void>>;

const nothing = (): void => {};
export const silentLogger: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/**
 * Wraps the application's logger. If it throws or rejects, the line goes to `fallback` and the caller is unaffected.
 *
 * @param fallback - never throws
 */
export function guardedLogger(logger: Logger, fallback: Logger): Logger {
  const guard = (level: keyof Logger) => (fields: object, message: string) => {
    const readable = loggableFields(fields);
    try {
      // Looked up for each line, because pino replaces its methods when its level changes. A logger may lack a level.
      const written: unknown = logger[level]?.(readable, message);
      if (written instanceof Promise) written.catch(() => fallback[level](readable, message));
    } catch {
      fallback[level](readable, message);
    }
  };
  return { debug: guard("debug"), info: guard("info"), warn: guard("warn"), error: guard("error") };
}
