/** An internal invariant was violated. This is always a bug in mosaik, never the fault of a caller or a peer. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Checks an invariant, even in production, because a node with corrupt state must stop rather than respond. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(`mosaik: invariant broken: ${message}`);
}
