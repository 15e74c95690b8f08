/**
 * Adds `idempotencyKey` to the copy of a job. It is not enumerable, so a copy that is compared, spread or stored in a
 * command is the same in every release. The portable client includes this file, so it imports nothing.
 */
export function withLazyKey<T extends object>(job: T, get: () => string | undefined): T {
  return Object.defineProperty(job, "idempotencyKey", { configurable: true, get, set });
}

/** An application may keep its own field of this name on the copy. */
function set(this: object, value: unknown): void {
  Object.defineProperty(this, "idempotencyKey", { value, enumerable: true, writable: true });
}
