import type { CollectionGroup } from "../collections/index.ts";
import { shareAcrossCopies } from "../env/index.ts";

interface UnnamedLimits {
  /** For each default name, the limit that has it. */
  readonly owners: Map<string, string>;
  /** For each combination of settings, the number of limits that were created since the last request. */
  readonly counts: Map<string, number>;
}

const OF_GROUP = shareAcrossCopies("unnamed-limits", new WeakMap<CollectionGroup, UnnamedLimits>());

/**
 * Names a rate limit that has no `name`, in the same way on every node that runs the same code. The first one gets the
 * default name, and the others are named after their settings. Limits with equal settings are numbered.
 */
export function nameLimit(group: CollectionGroup, defaultName: string, windowMs: unknown, limit: unknown): string {
  const { owners, counts }: UnnamedLimits = OF_GROUP.get(group) ?? { owners: new Map(), counts: new Map() };
  OF_GROUP.set(group, { owners, counts });
  const settings = [defaultName, ...[windowMs, limit].map((one) => (typeof one === "function" ? "" : one))].join(":");
  const count = (counts.get(settings) ?? 0) + 1;
  counts.set(settings, count);
  const name = `${settings}:${count}`;
  if (!owners.has(defaultName)) owners.set(defaultName, name);
  return owners.get(defaultName) === name ? defaultName : name;
}

/** Called for each request. A limit that is created again afterwards, as by a hot reload, keeps its counters. */
export function restartLimitNumbers(group: CollectionGroup): void {
  const counts = OF_GROUP.get(group)?.counts;
  if (counts?.size) counts.clear();
}
