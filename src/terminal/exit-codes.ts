/**
 * The exit codes of all commands.
 *
 * `unreachable` is distinct from `no`, because a wrong secret does not mean that the network is unhealthy.
 */
export const EXIT = {
  done: 0,
  /** A negative result: rejected, not found or unhealthy. */
  no: 1,
  /** Wrong usage. */
  usage: 2,
  /** No node could be queried, so nothing is known. */
  unreachable: 3,
  /** Sent, but the outcome is unknown. */
  unknown: 4,
} as const;
