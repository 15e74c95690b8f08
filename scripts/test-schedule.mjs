// In which order the slow tests start, and which of the long ones share a process. `npm run lint` checks that these files exist.

/**
 * Long tests that never wait for real time, so a busy processor cannot make them fail. The files of a batch share a process, and so the loaded
 * library, its optimized code and the compiler's parsed files. Slow batches come first, and none should take much more than a minute.
 */
export const UNTIMED_BATCHES = [
  ["test/sim/random/determinism.long.test.ts"],
  [
    "src/discovery/large-network.long.test.ts",
    "test/features/discovery/activities.long.test.ts",
    "test/features/discovery/node-limit.long.test.ts",
    "test/features/inspection/relays.long.test.ts",
    "test/features/rendezvous/dht-search.long.test.ts",
    "test/features/tdx/outages.long.test.ts",
    "test/features/storage/crash.long.test.ts",
    "test/features/storage/reads.long.test.ts",
    "test/features/storage/trouble.long.test.ts",
  ],
  ["test/features/groups/scenarios-sync.long.test.ts", "test/features/groups/many-groups.long.test.ts"],
  ["test/sim/stories/even.long.test.ts"],
  ["test/sim/stories/odd.long.test.ts"],
  [
    "test/sim/random/access/run.long.test.ts",
    "test/sim/random/collections/run.long.test.ts",
    "test/sim/random/nodes/run.long.test.ts",
    "test/sim/random/services/run.long.test.ts",
    "test/sim/random/gossip/run.long.test.ts",
    "test/sim/random/raft/run.long.test.ts",
    "test/features/streams/random.long.test.ts",
  ],
  [
    "test/features/groups/catching-up.long.test.ts",
    "test/features/groups/comparison-of-large-states.long.test.ts",
    "test/features/groups/hibernation.long.test.ts",
    "test/features/groups/observers-restart.long.test.ts",
    "test/features/groups/recover-close.long.test.ts",
    "test/features/groups/recover-crash.long.test.ts",
    "test/features/groups/shared-batches.long.test.ts",
    "test/features/groups/signatures.long.test.ts",
    "test/features/groups/spreading.long.test.ts",
    "test/features/groups/state-sync-timeouts.long.test.ts",
    "test/sim/model/failures-replay.long.test.ts",
  ],
  [
    "test/features/collections/busy-process.long.test.ts",
    "test/features/collections/order.long.test.ts",
    "test/features/collections/third-voter.long.test.ts",
    "test/features/collections/writes.long.test.ts",
    "test/features/queues/memory-limit.long.test.ts",
    "test/features/queues/pressure.long.test.ts",
    "test/features/queues/recovery.long.test.ts",
    "test/features/adapters/socket-io-faults.long.test.ts",
    "test/features/services/floods.long.test.ts",
    "test/lint/house/unawaited.long.test.ts",
  ],
  [
    "test/lint/house/public-types.long.test.ts",
    "test/lint/docs/compiled.long.test.ts",
    "test/lint/docs/reference.long.test.ts",
    "test/released/public-types.long.test.ts",
    "test/compat/types/settings.long.test.ts",
  ],
  // These two measure the heap, so they are alone.
  ["test/features/collections/memory.long.test.ts"],
  ["test/features/collections/job-memory.long.test.ts"],
];

/**
 * Other files that start before the rest, so that a run does not end with one of them alone. Those that compute alternate with those that wait.
 */
export const SLOW_FILES = [
  "test/lint/house/package.long.test.ts",
  "test/system/abuse/listener.long.test.ts",
  "test/features/cli/lock-guard.long.test.ts",
  "test/system/e2e/durable.long.test.ts",
  "test/features/collections/programs.long.test.ts",
  "test/features/cli/streams.long.test.ts",
  "test/system/demo/shop.long.test.ts",
  "test/features/operate/restore.long.test.ts",
  "test/system/tools/terminal.tools.ts",
  "test/system/tools/prometheus.tools.ts",
];
