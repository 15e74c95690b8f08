import { ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { GroupRegistry } from "../../../src/groups/index.ts";
import type { SimNode } from "../../../src/sim/index.ts";
import { withDatabase } from "./kit.ts";

/** What `mosaik backup` delivers. */
async function backUp({ network }: SimNode): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of (network.groups as GroupRegistry).members[0]?.member.export(undefined) ?? [])
    pieces.push(piece);
  return Buffer.concat(pieces);
}

it("a member that lost its disk refuses a backup, and the survivor delivers one without a quorum", () =>
  withDatabase({ migrations: ["CREATE TABLE t (a)"] }, async ({ sim, nodes, dbs, open }) => {
    await dbs[2].query("INSERT INTO t VALUES ('precious')");
    await sim.sleep(1_000);
    await Promise.all(nodes.map(({ network }) => network.close()));
    for (const [at, node] of nodes.entries()) {
      await node.restart({ keepDisk: at === 2 });
      dbs[at] = open(node);
    }
    await sim.sleep(5_000);
    await rejects(backUp(nodes[0]), { code: "snapshot-refused", details: { reason: "no-state" } });
    await rejects(dbs[0].backup({ consistency: "weak" })[Symbol.asyncIterator]().next(), { code: "snapshot-refused" });
    ok((await backUp(nodes[2])).includes("precious"));
  }));
