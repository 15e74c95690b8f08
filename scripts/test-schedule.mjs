// In which order the slow tests start, and which of the long ones share a process. `npm run lint` checks that these files exist.

/**
 * Long tests that never wait for real time, so a busy processor cannot make them fail. The files of a batch share a process, and so the loaded
 * library, its optimized code and the compiler's parsed files. Slow batches come first, and none should take much more than a minute.
 */
export const UNTIMED_BATCHES = [
  ["test/random/determinism.long.test.ts"],
  [
    "src/discovery/large-network.long.test.ts",
    "test/discovery/activities.long.test.ts",
    "test/discovery/node-limit.long.test.ts",
    "test/inspection/relays.long.test.ts",
    "test/rendezvous/dht-search.long.test.ts",
    "test/tdx/outages.long.test.ts",
    "test/storage/crash.long.test.ts",
    "test/storage/reads.long.test.ts",
    "test/storage/trouble.long.test.ts",
  ],
  ["test/groups/scenarios-sync.long.test.ts", "test/groups/many-groups.long.test.ts"],
  ["test/stories/even.long.test.ts"],
  ["test/stories/odd.long.test.ts"],
  [
    "test/random/access/run.long.test.ts",
    "test/random/collections/run.long.test.ts",
    "test/random/nodes/run.long.test.ts",
    "test/random/services/run.long.test.ts",
    "test/random/gossip/run.long.test.ts",
    "test/random/raft/run.long.test.ts",
    "test/streams/random.long.test.ts",
  ],
  [
    "test/groups/catching-up.long.test.ts",
    "test/groups/comparison-of-large-states.long.test.ts",
    "test/groups/hibernation.long.test.ts",
    "test/groups/observers-restart.long.test.ts",
    "test/groups/recover-close.long.test.ts",
    "test/groups/recover-crash.long.test.ts",
    "test/groups/shared-batches.long.test.ts",
    "test/groups/signatures.long.test.ts",
    "test/groups/spreading.long.test.ts",
    "test/groups/state-sync-timeouts.long.test.ts",
    "test/model/failures-replay.long.test.ts",
  ],
  [
    "test/collections/busy-process.long.test.ts",
    "test/collections/order.long.test.ts",
    "test/collections/third-voter.long.test.ts",
    "test/collections/writes.long.test.ts",
    "test/queues/memory-limit.long.test.ts",
    "test/queues/pressure.long.test.ts",
    "test/queues/recovery.long.test.ts",
    "test/adapters/socket-io-faults.long.test.ts",
    "test/services/floods.long.test.ts",
    "test/house/unawaited.long.test.ts",
  ],
  [
    "test/house/public-types.long.test.ts",
    "test/docs/compiled.long.test.ts",
    "test/docs/reference.long.test.ts",
    "test/released/public-types.long.test.ts",
    "test/types/settings.long.test.ts",
  ],
  // These two measure the heap, so they are alone.
  ["test/collections/memory.long.test.ts"],
  ["test/collections/job-memory.long.test.ts"],
];

/**
 * Other files that start before the rest, so that a run does not end with one of them alone. Those that compute alternate with those that wait.
 */
export const SLOW_FILES = [
  "test/house/package.long.test.ts",
  "test/abuse/listener.long.test.ts",
  "test/cli/lock-guard.long.test.ts",
  "test/e2e/durable.long.test.ts",
  "test/collections/programs.long.test.ts",
  "test/cli/streams.long.test.ts",
  "test/demo/shop.long.test.ts",
  "test/operate/restore.long.test.ts",
  "test/tools/terminal.tools.ts",
  "test/tools/prometheus.tools.ts",
];
