import type { JobInfo, JobOptions } from "../collections/index.ts";
import { badOption, checkFields } from "../env/index.ts";

// A job's options under Bull's names. "Duplicate" copies them into a form that accepts no others, and Bull has none for
// a key. So the key travels as `debounce: { id: "key:ada" }`.

const KEY_PREFIX = "key:";

export function toBoardOptions(
  { key, priority, retries }: JobInfo<unknown, unknown, unknown>,
  delay: number | undefined,
): object {
  return {
    delay,
    priority: priority === 0 ? undefined : priority,
    attempts: retries?.attempts,
    backoff: retries?.backoffMs,
    debounce: key === undefined ? undefined : { id: KEY_PREFIX + key },
  };
}

/**
 * `add` validates the values.
 *
 * @throws `bad-option`
 */
export function fromBoardOptions(options: Record<string, unknown>): JobOptions {
  checkFields(options, "options", ["jobId", "delay", "priority", "attempts", "backoff", "debounce", "key"]);
  const { jobId, delay, priority, attempts, backoff, debounce, key } = options;
  const id = typeof jobId === "number" ? String(jobId) : jobId;
  return { id, delayMs: delay, priority, attempts, backoffMs: backoff, key: key ?? keyOf(debounce) } as JobOptions;
}

function keyOf(debounce: unknown): string | undefined {
  if (debounce === undefined) return undefined;
  const { id, ...others } = Object(debounce);
  if (typeof id === "string" && id.startsWith(KEY_PREFIX) && Object.keys(others).length === 0)
    return id.slice(KEY_PREFIX.length);
  throw badOption("debounce", `only carries the key of a job, so it must be \`{ "id": "${KEY_PREFIX}NAME" }\``);
}
