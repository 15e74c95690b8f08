// Renewals of a lagging observer next to members of 0.9.0, which skip the questions and ask none.
import { deepEqual, ok } from "node:assert/strict";
import { releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { importFor, LEASE, openShop, Tills } from "./lagging-kit.ts";

const OLD = { create: (await releaseOf("0.9.0")).createNode, hasUnseenHistory: true };

for (const old of ["ada", "branch"]) {
  const role = old === "ada" ? "leader" : "observer";
  scenario(`with the ${role} on 0.9.0, an observer keeps its lock only while it is current`, async (nodes) => {
    const { head, branch } = await openShop(nodes, ["ada"], (name) =>
      name === old ? OLD : { hasUnseenHistory: true },
    );
    const lease = await branch.collection(Tills).acquire("a", LEASE);
    await nodes.sleep(2 * LEASE.leaseMs);
    ok(lease.isHeld);
    const position = await importFor(nodes, head);
    await nodes.within(30_000, branch.when.reaches(position));
    deepEqual([lease.isHeld, lease.signal.aborted], [false, true]);
    ok((await nodes.within(10_000, branch.collection(Tills).acquire("a", LEASE))).token > lease.token);
  });
}
