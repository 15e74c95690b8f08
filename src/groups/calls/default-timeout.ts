// A call's default timeout does not run while silence delays the forming of its group: see `FormingWait`. A timeout
// that the call names always runs.
import type { Deadline } from "../../env/index.ts";

const IS_DEFAULT = Symbol.for("mosaik.default-timeout");

/** For a higher layer that has its own default: the options to pass on to the group. */
export function withDefaultTimeout({ signal, timeoutMs }: Deadline, defaultMs: number): Deadline {
  const marked = { signal, timeoutMs: timeoutMs ?? defaultMs, [IS_DEFAULT]: timeoutMs === undefined };
  return marked;
}

export function hasDefaultTimeout(options: Deadline): boolean {
  return options.timeoutMs === undefined || Reflect.get(options, IS_DEFAULT) === true;
}

/** When a call ends. */
export interface CallDeadline {
  readonly deadlineUs: number;
  /** The length of its timeout, if that is a default. */
  readonly defaultUs?: number | undefined;
}

/** @param waitedUntilUs - see `FormingWait` */
export function endUsOf({ deadlineUs, defaultUs }: CallDeadline, waitedUntilUs: number): number {
  return defaultUs === undefined || defaultUs === Number.POSITIVE_INFINITY
    ? deadlineUs
    : Math.max(deadlineUs, waitedUntilUs + defaultUs);
}
