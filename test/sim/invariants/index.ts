/** The invariants that only our own stories and random runs check. */
import { RunViolation as SimulatorViolation } from "../../../src/sim/group-invariants.ts";

/** Names of the invariants of streams. */
export type StreamInvariantName =
  /** A consumer handle receives each producer's values in order. */
  | "stream-order"
  /** A consumer handle receives each value at most once. */
  | "stream-once"
  /** Each received value was sent on this stream by this peer, and matches the criteria and schema. */
  | "stream-invented"
  /** `missed` and `sequence` account for exactly the skipped values, even across reconnects. */
  | "stream-gap"
  /** No queue exceeds `maxQueued`, and no link `consumerLinkBytes` plus one frame. */
  | "stream-bounds"
  /** `maxConsumers` and `maxProducers` are never exceeded. */
  | "stream-places"
  /** With `wait`, consumers miss nothing in the absence of faults. */
  | "stream-wait-loses-nothing"
  /** No `send` waits 0.5 s while online with empty queues. Values flow again within a minute after the faults. */
  | "stream-progress"
  /** Protocol violators, and no others, are disconnected with 400, within a minute after the faults. */
  | "stream-put-out"
  /** A hostile peer never ends a link between honest peers. */
  | "stream-isolation"
  /** Dials respect the back-off, except after 10509, which is retried quickly on purpose. */
  | "stream-dials";

/** Names of the invariants of services. A call is *undisturbed* if it starts after the faults, or meets only graceful restarts. */
export type ServiceInvariantName =
  /** A call runs at most once, or three times if it is idempotent and not undisturbed. */
  | "call-once"
  /** A call that failed as `not-applied`, or with its signal's reason, never runs, except in the one handler that rejected it. */
  | "call-not-applied"
  /** Every call settles by its deadline or abort, and within 20 s after its server's host is gone. */
  | "call-ends"
  /** Handlers get the right request, caller and server (`to`), and a reply or error comes from a run of that call. */
  | "call-matches"
  /** An undisturbed call does not run again after its handler threw or rejected. */
  | "call-no-failover"
  /** A handler's signal aborts by the deadline, and within 200 ms after an undisturbed call ends. */
  | "call-signal"
  /** A server never runs more handlers than its `concurrency`, including those that ignore their signal. */
  | "call-concurrency"
  /** An undisturbed call with a 30 s deadline gets its handler's answer, so a rolling restart fails no call. */
  | "call-succeeds"
  /** A call gets its reply even if its server or caller blocks, or a server stops while the caller is blocked. */
  | "call-survives-block"
  /** Every client has every server again within 75 s after the faults. */
  | "call-progress"
  /** After the faults, each client spreads its calls over all servers and can fill all their slots. */
  | "call-leaks"
  /** A hanging server gets few calls, and is tried again once it has recovered. */
  | "call-outlier"
  /** Under twice its capacity, a server keeps answering, and the other calls fail with `no-server`. */
  | "call-overload";

/** Names of the invariants of access. */
export type AccessInvariantName =
  /** Intruders get nothing but the tickets of a member that dials them, or its entry if they proved the secret. */
  | "access-strangers"
  /** A peer gets no more than an intruder 31 s after its tickets expire, by the member's clock. */
  | "access-ends"
  /** A peer gets no more than an intruder 1 s after it or its key is revoked, and 31 s after its secret is removed. */
  | "access-revoked"
  /** Members know each other within 45 s after the faults. Data flows 15 s later, or 60 s with a stream rule. */
  | "access-returns"
  /** A new node is admitted within 5 s of the key server's return. Checked only without faults. */
  | "access-newcomers"
  /** Renewals, rotations, a late `require` and outages of up to 18 s close no link and lose no value. Checked only without faults. */
  | "access-cuts-nothing"
  /** A rejected peer dials a member at most 60 times in 10 s. */
  | "access-no-storm"
  /** The read-only member has no vote, and none of its commands is applied. */
  | "access-roles";

/** Names of the invariants of collections. */
export type CollectionsInvariantName =
  /** A member's reads are monotonic and include its own writes. Members agree on the value at each position. */
  | "local-reads"
  /** No `increment` is lost, and no two return the same sum. */
  | "counters"
  /** While nothing fails, no call lets its turn at a contended key expire. */
  | "turns-are-used"
  /** The writes of one tick apply in order, each at its own position, with the results of a plain map. A rejection affects no other. */
  | "bursts"
  /** Transfers preserve the total at all times, failed ones leave no trace, and there is no write skew. */
  | "transactions"
  /** No entry expires early by the log's time, and expired entries disappear soon. */
  | "lifetimes"
  /** No entry expires early in real time, beyond 4.5% of clock drift. */
  | "real-time-ttl"
  /** Writes under a lock apply in fencing token order, and no lock remains at the end. */
  | "locks"
  /** No more leases report `isHeld` than the smallest `permits` among them. */
  | "lock-holders"
  /** A saturated process keeps its lock. */
  | "keeps-locks"
  /** A token exceeds the previous holder's, and all that were received before the call. */
  | "tokens-grow"
  /** Each leader's `whileLeader` work gets a higher `term` than the previous leader's. */
  | "terms-grow"
  /** A member that acknowledges a write has all earlier acknowledged writes, and no two share a position. */
  | "one-history"
  /** A member has every acknowledged write that its log ever held, in the same order, whichever incarnation it is in now. */
  | "recovery-keeps-log"
  /** No member recovers a group while a connected member has a newer log. */
  | "newest-recovers"
  /** A group is recovered twice only if an operator's `recover` races with another recovery. */
  | "one-recovers"
  /** `autoRecover` waits for `removeDeadAfterMs`, reports `waiting` while a member only times out, and `auto-recovered` afterwards. */
  | "recovery-needs-proof"
  /** A returning member reports `outranked` and joins the recovered group, unless it has a command which that group lacks. */
  | "returns-rejoin"
  /** On any member, `outcomeOf` reports a write as applied exactly if the state contains it. */
  | "outcomes"
  /** `touch` and `clear` succeed in a full group. */
  | "full-group"
  /** Each item in a list or ranking is taken once or still there. */
  | "stocks"
  /** A watcher's events add up to the collection, however slowly it reads. */
  | "watched-changes"
  /** Once `compact()` has resolved, no file of that member has a value that was removed before the call. */
  | "erasure"
  /** Calls fail only because of faults. */
  | "unexplained-failure";

/** Names of the invariants of job queues. */
export type JobInvariantName =
  /** Within two minutes after the faults, each acknowledged job is cancelled or has the outcome of a handler that held it. */
  | "job-runs"
  /** All watchers see the same outcome, and a job that is done or failed never starts again. */
  | "job-ends-once"
  /** The writes of `finish` commit once if it ended the job, and otherwise never. */
  | "job-finish-once"
  /** No two handlers hold the same job, even if one is frozen. */
  | "job-holders"
  /** No more handlers hold jobs than `limit` and `limitPerKey` allow. */
  | "job-limits"
  /** No span of `perMs` has more than `count` starts, by the group's time at their tokens, and in each worker by its own clock. */
  | "job-rates"
  /** If a key runs one job at a time, no attempt starts after one at a later job. */
  | "job-key-order"
  /** Tokens increase with each attempt at a job, and with each job of such a key. */
  | "job-tokens"
  /** Every `run` settles, with the outcome of its job. */
  | "job-results"
  /** `finish` commits at most once for each scheduled time, and the schedule continues after the faults. */
  | "job-schedule"
  /** Each item of the list that passes `where` becomes exactly one job, in order for each key, despite `maxLength`. */
  | "job-follows"
  /** While every job fails, maps and locks never get `group-full`. */
  | "job-neighbors"
  /** Only jobs with different keys overtake each other, and a deploy that removes a key's rate lets its jobs start. */
  | "job-fairness"
  /** A job starts only after all jobs of its `after` are done, or with `runAfterFailure`, have ended. */
  | "job-after";

/** Names of the invariants of scaling. */
export type ScalingInvariantName =
  /** No write is lost, and none fails while members start, close or restart. The running members get the votes. */
  | "survives-scaling"
  /** A voter on disk is removed below the floor only if it is dead and a member on disk can replace it. */
  | "keeps-floor"
  /** A member without a disk gets a vote only below the floor, if most voters stay on disk, and never in place of one on disk. */
  | "votes-on-disk"
  /** A member that is closing is not promoted. */
  | "closing-gets-no-vote"
  /** When a restarted member is `ready`, as many members vote as before the rolling restart. */
  | "ready-with-votes"
  /** After the rolling restart, no member lists a process that is gone. */
  | "nothing-left"
  /** Closing together changes no voter, and any majority of the last voters brings the group back. */
  | "full-stop"
  /** After a full stop, each member's problems name the voters that it waits for. */
  | "names-missing-voters"
  /** A job that succeeded never runs again, and every job ends as `done`. */
  | "jobs-survive-close";

/** Names of the invariants of workflows. */
export type WorkflowInvariantName =
  /** Every order reaches one final state, and keeps it. */
  | "order-ends"
  /** Next to commands that throw, a burst of timers or a rollback, no healthy order fails, and each ends in bounded time. */
  | "order-ends-promptly"
  /** A timer sends only the command of its own kind, to its own order, even after a rollback. */
  | "own-command"
  /** A timer that stays set fires exactly once in each history. */
  | "timer-fires-once"
  /** No timer fires before its time by the group's clock, so a timer that was replaced with a later one does not fire either. */
  | "timer-not-early"
  /** No timer fires after it was cancelled, or if the command that set it was rejected. */
  | "timer-cancelled"
  /** The end of every job reaches the state machine, and no report names an outcome that the job did not have. */
  | "job-reported"
  /** The payment provider gets one key for each charge and refund, even across a restore, and its books match the orders. */
  | "paid-once";

type OwnInvariantName =
  | WorkflowInvariantName
  | ScalingInvariantName
  | JobInvariantName
  | StreamInvariantName
  | ServiceInvariantName
  | AccessInvariantName
  | CollectionsInvariantName
  /** At the end of a run, each member of a bare majority is served within a minute. */
  | "majority-serves"
  /** A plain write succeeds one lease after the holder of a database's writer lock has died. */
  | "writer-lock-ends"
  /** Crashes and failed calls never damage a database's file or leave it behind its snapshot, and every backup is intact. */
  | "file-survives"
  /** At most one incarnation is ready, apart from returned voters that cannot reach the recovered group yet. */
  | "one-ready-group"
  /** A ready pod has every acknowledged write, except those that `recover` may lose. */
  | "ready-has-writes"
  /** All pods are ready within a minute after each act, and a member whose disk was rolled back counts toward the quorum again. */
  | "fleet-returns"
  /** A group that the readiness probe does not name never takes a pod out of service, unless it was recovered elsewhere. */
  | "stays-ready"
  /** Pods that have lost all stores of a group do not form it again, are not ready, and report `store-lost`. */
  | "no-empty-restart"
  /** If all pods report their ordinals, the lowest ones hold the votes, in the zones that have the fewest. */
  | "lowest-ordinals-vote"
  /** All copies of a numbered call get the same position, and the same result or error. */
  | "remote-copies-agree"
  /** A state machine's `execute` runs at most once, however many copies arrive. */
  | "remote-execute-once"
  /** A write or `execute` that failed as `not-applied` has no effect, even later. */
  | "remote-not-applied"
  /** A client's writes apply in order, including those whose outcome is unknown. */
  | "remote-order"
  /** A command that returned `command-failed` has no effect, an applied command stays applied, and a correct command never fails. */
  | "failed-commands"
  /** No command that all releases support is rejected, and none of a rolled-back release is enabled. A wrong state machine harms no data. */
  | "deploys"
  /** Each acknowledged id is on every member once, each unknown one at most once, and there are no others. */
  | "exactly-once"
  /** Members at the same entry have identical states and equally many sessions. */
  | "equal-states"
  /** All members report a split brain. A diverged replica is reported and repaired, and a stale disk is quarantined. */
  | "rivals-reported"
  /** Every call has settled once all networks are closed. Other kinds of run check this too. */
  | "waits-end"
  /** All nodes know each other within 30 s of the start, and a minute after the faults. */
  | "peers-meet"
  /** Within six seconds, a member whose disk hangs reports it and stops leading, if the others can commit. */
  | "stuck-disk"
  /** A stuck disk's queue is bounded. */
  | "bounded-memory"
  /** No node reports a problem of `NEVER_WHEN_HEALTHY` or `SYMPTOMS`, unless the run has injected its cause. */
  | "no-false-problem"
  /** A busy member keeps up. */
  | "keeps-up"
  /** On a fast network, every write of a burst succeeds and reaches all members, even while a member runs long tasks. */
  | "burst-succeeds"
  /** Voters take their snapshots in turn. */
  | "free-majority"
  /** All members are `ready` within a minute after an operator replaces, restarts or removes some. */
  | "survives-operators"
  | "roles";

/** The simulator's `RunViolation`, which also accepts the names above. */
export const RunViolation = SimulatorViolation<OwnInvariantName>;
