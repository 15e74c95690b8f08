import type { CollectionsRegistry } from "../collections/index.ts";
import { type Env, LIMITS, onceAborted } from "../env/index.ts";
import type { ServiceRegistry } from "../services/index.ts";

/** An application that wants a longer grace period closes its workers or servers before the network, which counts as draining too. */
export function workOf(collections: CollectionsRegistry, services: ServiceRegistry): "none" | "running" | "draining" {
  if (collections.hasClosingWorker || services.hasClosingServer) return "draining";
  return collections.hasQueueTasks || services.hasServers || collections.hasLocks ? "running" : "none";
}

/**
 * Stops taking jobs and calls, and gives the running ones one grace period together, because each may depend on the other. Then it aborts the rest.
 * Resolves once the groups have recorded every job, or have had their time for that.
 *
 * @param signal - ends the grace period early
 */
export async function drainWork(
  env: Env,
  collections: CollectionsRegistry,
  services: ServiceRegistry,
  signal: AbortSignal,
): Promise<void> {
  const drained = services.drain(collections.drain());
  const giveUp = (): void => {
    // Jobs go first, so that the failure of a call that they await does not count as a failed attempt.
    collections.giveUp();
    services.giveUp();
  };
  const timer = env.after(LIMITS.closeGraceMs, giveUp);
  const stopListening = onceAborted(signal, giveUp);
  await drained;
  timer.cancel();
  stopListening();
}
