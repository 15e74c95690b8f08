import type { LeaseOptions, Lifetime } from "../collections/index.ts";
import { MosaikError } from "../env/index.ts";

export type ExpiringWrite<T> = (lifetime: Lifetime & LeaseOptions) => Promise<T>;

/** Writes an entry that expires by the wall clock. While the group is still being upgraded, calls `retry` with a TTL instead. */
export async function writeUntil<T>(
  expiresAt: Date | number,
  timeoutMs: number | undefined,
  write: ExpiringWrite<T>,
  retry = write,
): Promise<T> {
  try {
    return await write({ expiresAt, timeoutMs });
  } catch (error) {
    if (!MosaikError.is(error, "command-unsupported")) throw error;
    return retry(ttlUntil(Number(expiresAt), timeoutMs));
  }
}

export function ttlUntil(endMs: number, timeoutMs: number | undefined): Lifetime & LeaseOptions {
  return { ttlMs: Math.max(1, endMs - Date.now()), timeoutMs };
}
