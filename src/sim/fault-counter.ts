/**
 * Network, node, clock and disk faults. A fault is counted when it has an effect, such as a partition that blocks data
 * or a dial.
 *
 * - `delay`, `recut`, `rate-limit`: bytes that arrived late, split differently, or slowly
 * - `stall`: bytes that were held for a moment, on one link
 * - `cut-one-way`, `cut`: bytes or dials that were blocked by a partition
 * - `reset`: connections that broke
 * - `half-open`: connections that carry no more data, while neither end was notified
 * - `crash`: processes that were killed
 * - `power-loss`: processes that were killed without notifying their peers
 * - `restart`: nodes that were online again after a crash or a power loss
 * - `pause`: events that were held back
 * - `busy-loop`: events that waited for a task of the application
 * - `clock-jump`: reads of a wall clock that had jumped
 * - `clock-drift`: timers of a clock that ran fast or slow
 * - `slow-disk`: syncs that took long
 * - `stuck-disk`: syncs that hung for seconds
 * - `lost-writes`: changes that were not yet synced when the process died
 * - `torn-write`: writes of which only some sectors were there after a power loss
 * - `io-crash`: nodes that died at a numbered call to their disk
 * - `bit-flip`: stores that were found damaged, and quarantined
 * - `disk-error`: disks that failed one call, or rejected all calls of a kind for a while
 */
export const WORLD_FAULTS = [
  "delay",
  "recut",
  "rate-limit",
  "stall",
  "cut-one-way",
  "cut",
  "reset",
  "half-open",
  "crash",
  "power-loss",
  "restart",
  "pause",
  "busy-loop",
  "clock-jump",
  "clock-drift",
  "slow-disk",
  "stuck-disk",
  "lost-writes",
  "torn-write",
  "io-crash",
  "bit-flip",
  "disk-error",
] as const;

/**
 * Changes of a group's membership.
 *
 * - `late-join`: members that joined later, and came online
 * - `close`: members that shut down gracefully, and came online again
 * - `leave`: members that left the group
 * - `lost-disk`: nodes that were online again as a different peer
 * - `lost-store`: nodes that were online again as the same peer, with a new store
 * - `promotion`, `removal`: committed configurations with one voter more or less
 * - `transfer`: leaders that transferred leadership on request
 */
export const MEMBERSHIP_FAULTS = [
  "late-join",
  "leave",
  "close",
  "lost-disk",
  "lost-store",
  "promotion",
  "removal",
  "transfer",
] as const;

/**
 * Faults in discovery and host addresses.
 *
 * - `late-name`: members that were up, but missing behind a DNS name when a node looked it up
 * - `silent-name`: lookups that got no answer
 * - `self-dial`: dials that a load balancer led back to the dialler
 * - `dead-address`: dials to an address that a member announces and that leads nowhere
 * - `move`: hosts that got a new address while their member ran, and whose new address others learned
 * - `new-address`: hosts that had a new address after a restart
 */
const REACH_FAULTS = ["late-name", "silent-name", "self-dial", "dead-address", "move", "new-address"] as const;

/**
 * Faults of networks with NAT.
 *
 * - `nat`: dials that a NAT dropped
 * - `relayed`: connections that went through a relay
 * - `relay-loss`: relays that died while they had circuits
 * - `nat-gone`: NATs that went away, after which a direct link opened
 */
const NAT_FAULTS = ["nat", "relayed", "relay-loss", "nat-gone"] as const;

/**
 * Actions of operators and their scripts. An action counts when the group works again.
 *
 * - `replacement`: all members were replaced, one after the other, each with an empty store
 * - `crash-loop`: a member died repeatedly, soon after its start
 * - `restart-all`: all members were restarted concurrently
 * - `surge`: a new member joined, and an old one left in its favor
 * - `write-off`: a member that was down had its vote removed, and came back anyway
 */
export const OPERATOR_FAULTS = ["replacement", "crash-loop", "restart-all", "surge", "write-off"] as const;

/**
 * Faults that aim at what applications see.
 *
 * - `majority-restart`: all members but one restarted while that one was partitioned, and the group worked again
 * - `flapping`: snapshots that were installed while a member's link went up and down
 * - `full-group`: writes that filled the group until it rejected one
 * - `import`: locks and jobs that a member kept while its replica was more than a lease behind
 * - `saturation`: writes that a member rejected because it had too many in flight
 * - `simultaneous-join`: groups that formed after all members had joined before any was online
 * - `restore`, `recover`, `memory-restart`: new histories that served writes and locks
 */
const APPLICATION_FAULTS = [
  "majority-restart",
  "flapping",
  "full-group",
  "import",
  "saturation",
  "simultaneous-join",
  "restore",
  "recover",
  "memory-restart",
] as const;

/**
 * Actions of an autoscaler, which can only start, close and kill processes.
 *
 * - `scale-up`: fleets that grew until all members were ready
 * - `scale-down`: fleets that shrank to the floor, and then survived a rolling restart
 * - `full-stop`: groups that came back after all members had closed
 * - `short-lived`: members that joined and exited soon after
 */
const SCALING_FAULTS = ["scale-up", "scale-down", "full-stop", "short-lived"] as const;

/**
 * Changes of a database's file while its member is down. The log stays intact.
 *
 * - `file-flip`: files in which bits flipped
 * - `file-lost`: files that were deleted
 * - `file-rolled-back`: files that were replaced with an older copy
 * - `file-cloned`: files that were replaced with that of another member
 */
export const FILE_FAULTS = ["file-flip", "file-lost", "file-rolled-back", "file-cloned"] as const;

/**
 * All kinds of faults. These are in none of the lists above:
 *
 * - `rival`: members that reported a split brain
 * - `discard`: members whose stores the operator discarded, so that they started over
 * - `rolled-back`: stores that were replaced with an older copy, and quarantined
 * - `full-death`: members that died while a write was blocked by a full disk
 * - `install-death`: members that died while a snapshot replaced their log
 * - `throw`: commands that threw, and whose callers got the error
 * - `deploy`: all releases of the state machine were rolled out to the nodes, one after the other
 * - `wrong-deploy`: deploys of a state machine with a different name or codec, which were corrected
 * - `file-repair`: reports of members that needed the file of another member
 * - `drift`: differences between replicas that were found
 */
const FAULT_KINDS = [
  ...WORLD_FAULTS,
  "disk-full",
  ...MEMBERSHIP_FAULTS,
  ...REACH_FAULTS,
  ...NAT_FAULTS,
  ...OPERATOR_FAULTS,
  ...APPLICATION_FAULTS,
  ...SCALING_FAULTS,
  ...FILE_FAULTS,
  "file-repair",
  "rival",
  "discard",
  "rolled-back",
  "full-death",
  "install-death",
  "throw",
  "deploy",
  "wrong-deploy",
  "drift",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

export class FaultCounter {
  readonly #counts = new Map<FaultKind, number>();

  count(kind: FaultKind, times = 1): void {
    if (times > 0) this.#counts.set(kind, this.get(kind) + times);
  }

  get(kind: FaultKind): number {
    return this.#counts.get(kind) ?? 0;
  }

  /**
   * Counts in the order of `FAULT_KINDS`.
   *
   * @param wanted - kinds to list, zeros included. Other kinds are listed if they counted. Default: all
   */
  toRecord(wanted: readonly FaultKind[] = FAULT_KINDS): Readonly<Record<string, number>> {
    const kinds = FAULT_KINDS.filter((kind) => wanted.includes(kind) || this.get(kind) > 0);
    return Object.fromEntries(kinds.map((kind) => [kind, this.get(kind)]));
  }
}
