import { ok } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/index.ts";
import { defineLocks, defineMap, defineQueue } from "../../compat/builds/builds.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

export const Tills = defineLocks("tills");
export const Chores = defineQueue<string>("chores");
const Photos = defineMap<number, Uint8Array>("photos");

export const LEASE = { leaseMs: 5_000 };
/** 5 Mbit/s, at which a fetch of 1 MiB takes 1.7 seconds. */
const BYTES_PER_SECOND = 625_000;

/** Starts the voters, of which the first leads, and the observer `branch`. */
export async function openShop(
  nodes: Nodes,
  voters: readonly string[] = ["ada", "bob", "cyd"],
  optionsOf: (name: string) => NodeOptions = () => ({}),
): Promise<{ readonly head: CollectionGroup; readonly branch: CollectionGroup; readonly all: CollectionGroup[] }> {
  const all: CollectionGroup[] = [];
  for (const name of [...voters, "branch"]) {
    const { collections } = await nodes.start(name, optionsOf(name));
    const voter = { expect: voters.length, leadership: name === voters[0] ? "normal" : "never" } as const;
    all.push(collections.join("shop", name === "branch" ? { leadership: "observer" } : voter));
  }
  await nodes.within(20_000, Promise.all(all.map((group) => group.when.online())));
  return { head: all[0] as CollectionGroup, branch: all.at(-1) as CollectionGroup, all };
}

/**
 * Writes so much that the node needs this long to receive it.
 *
 * @returns the position of the last write
 */
export async function importFor(
  nodes: Nodes,
  head: CollectionGroup,
  { name = "branch", ms = 13_000, bytesPerSecond = BYTES_PER_SECOND } = {},
): Promise<number> {
  nodes.rates.set(name, bytesPerSecond);
  const photo = new Uint8Array(bytesPerSecond / 2);
  let position = 0;
  for (let key = 0; key < ms / 500; key++) ({ position } = await head.collection(Photos).set(key, photo));
  return position;
}

/** Waits, and checks every ten milliseconds that at most one of the leases is held. */
export async function watchHolders(
  nodes: Nodes,
  ms: number,
  leases: () => readonly ({ readonly isHeld: boolean } | undefined)[],
): Promise<void> {
  for (const endMs = nodes.nowMs() + ms; nodes.nowMs() < endMs; await nodes.sleep(10))
    ok(leases().filter((lease) => lease?.isHeld).length <= 1, "two holders");
}
