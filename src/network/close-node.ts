/** What a node does in each step of its shutdown. `src/env/shutdown-plan.ts` has the order and the time limits. */
import type { CollectionsRegistry } from "../collections/index.ts";
import {
  type Env,
  endsBefore,
  endsWithin,
  mosaikError,
  onceAborted,
  type Scope,
  SHUTDOWN,
  type ShutdownDeadline,
  withAnySignal,
} from "../env/index.ts";
import type { GroupRegistry } from "../groups/index.ts";
import type { ServiceRegistry } from "../services/index.ts";
import type { StreamRegistry } from "../streams/index.ts";
import type { TopicRegistry } from "../topics/index.ts";
import type { Endpoint } from "../transport/index.ts";
import type { NodePart } from "./adapter-internals.ts";
import { waitForSuccessor } from "./process-manager-support.ts";

interface ClosingNode {
  readonly env: Env;
  readonly deadline: ShutdownDeadline;
  readonly scope: Scope;
  readonly groups: GroupRegistry;
  readonly collections: CollectionsRegistry;
  readonly services: ServiceRegistry;
  readonly streams: StreamRegistry;
  readonly topics: TopicRegistry;
  readonly parts: ReadonlySet<NodePart>;
  readonly endpoint: Endpoint;
  /** The addresses of the other worker processes, if this node should wait for one of them to take over. */
  readonly successors: readonly string[] | undefined;
  readonly leaveDiscovery: () => Promise<unknown>;
  readonly unlockDataDirectory: () => Promise<void>;
}

/**
 * An application that wants a longer grace period closes its workers or servers before the network, which counts as
 * draining too.
 */
export function workOf(collections: CollectionsRegistry, services: ServiceRegistry): "none" | "running" | "draining" {
  if (collections.hasClosingWorker || services.hasClosingServer) return "draining";
  return collections.hasQueueTasks || services.hasServers || collections.hasLocks ? "running" : "none";
}

/** @param signal - the application's. It ends the waits for work, but not those for votes */
export function closeNode(node: ClosingNode, signal: AbortSignal): Promise<void> {
  const { env, deadline, groups, collections, services, streams, topics, endpoint } = node;
  let draining: Promise<unknown> | undefined;
  return deadline.run({
    drain: () => {
      groups.drain();
      draining = drainWork(node, signal);
      return draining;
    },
    handBack: () => {
      if (draining !== undefined) abortWork(node);
      return draining;
    },
    release: (timeUp) =>
      Promise.all([
        services.close(),
        withAnySignal([signal, timeUp], (either) => Promise.all([streams.close(either), topics.close(either)])),
        // Votes go last, because the groups have to record the work and the locks.
        endsBefore(timeUp, collections.close()).then(() => groups.close()),
      ]),
    disconnect: (timeUp) => endsBefore(timeUp, node.leaveDiscovery()).then(() => endpoint.close(timeUp)),
    unlock: async (timeUp) => {
      // The first two are still closing if their steps ran out of time.
      await Promise.all([
        groups.close(),
        endpoint.close(),
        node.scope.close(mosaikError("closed", "the network is closed")),
      ]);
      // A write to a store may be in flight until the store is closed. A group that gave up on the disk has waited
      // already.
      const { releasing } = groups;
      const unlocked = Promise.resolve(releasing).then(node.unlockDataDirectory);
      await endsWithin(env, releasing === undefined ? SHUTDOWN.unlock.diskMs : 0, unlocked, timeUp);
    },
  });
}

/**
 * Stops taking jobs and calls. The running ones finish together, because each may depend on the other. Undefined if the
 * node has no work.
 */
function drainWork(node: ClosingNode, signal: AbortSignal): Promise<unknown> | undefined {
  const { env, deadline, groups, collections, services, parts, successors } = node;
  const hasHandlers = collections.hasQueueTasks || services.hasServers;
  if (!hasHandlers && parts.size === 0 && successors === undefined) return undefined;
  const drain = async (): Promise<void> => {
    if (hasHandlers) {
      const drained = services.drain(collections.drain());
      await drained.finally(onceAborted(signal, () => abortWork(node)));
    }
    await withAnySignal([signal, deadline.of("handBack")], (either) =>
      Promise.all([...parts].map((part) => part.drain(either))),
    );
  };
  const needsSuccessor = (): boolean => !signal.aborted && isVoterWithoutSuccessor(groups);
  return Promise.all([drain(), successors && waitForSuccessor(env, successors, needsSuccessor)]);
}

function abortWork({ collections, services }: ClosingNode): void {
  // Jobs go first, so that the failure of a call that they await does not count as a failed attempt.
  collections.giveUp();
  services.giveUp();
}

/**
 * True if this node is a voter, and alone in all its groups. Otherwise a delay could keep it from leaving one before it
 * is killed.
 */
function isVoterWithoutSuccessor(groups: GroupRegistry): boolean {
  const joined = groups.members.filter(({ member }) => member.raftNode?.role === "voter");
  const hasSuccessor = joined.some(({ member: { connections, raftNode } }) =>
    connections.all.some(({ status }) => status.incarnation === raftNode?.incarnation && !status.isLeaving),
  );
  return joined.length > 0 && !hasSuccessor;
}
