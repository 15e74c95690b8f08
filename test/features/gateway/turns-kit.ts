/** Members and remote sessions that write to one key. */
import { equal, ok } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/collections/index.ts";
import { TURN_MS } from "../../../src/collections/state/index.ts";
import { defineMap } from "../../compat/builds/builds.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { SESSION, type Served, times } from "./kit.ts";

const Orders = defineMap<string, number>("orders");
const ROUNDS = 5;

/** All writes together take less time than one turn that expires. */
export async function contend(
  nodes: Nodes,
  groups: readonly CollectionGroup[],
  gateways: readonly Served[],
): Promise<void> {
  const update = (group: CollectionGroup) => () => group.collection(Orders).update("count", (now = 0) => now + 1);
  const increment =
    ({ post }: Served, at: number) =>
    (seq: number) =>
      post({ session: `${SESSION}-${at}`, seq, calls: [["orders", "increment", "count"]] });
  const writers = [...groups.flatMap((group) => times(4, () => update(group))), ...gateways.map(increment)];
  const repeat = async (write: (seq: number) => Promise<unknown>): Promise<void> => {
    for (let seq = 1; seq <= ROUNDS; seq++) await write(seq);
  };
  const startMs = nodes.nowMs();
  await Promise.all(writers.map(repeat));
  ok(nodes.nowMs() - startMs < TURN_MS, `${nodes.nowMs() - startMs} ms`);
  equal(await gateways[0]?.call("orders", "get", "count"), ROUNDS * writers.length);
}
