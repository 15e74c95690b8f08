// Confirmations next to members of 0.9.0, which apply them but send none.
import { deepEqual, equal, ok } from "node:assert/strict";
import { releaseOf } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { pushAndPop, start, Waiting, warned } from "./erasure-kit.ts";

const OLD = { create: (await releaseOf("0.9.0")).createNode, hasUnseenHistory: true };

for (const leader of ["old", "new"]) {
  scenario(`0.9.0 applies a confirmation under the ${leader} leader, and erases the item too`, async (nodes) => {
    const role = (name: string) => ({ expect: 3, leadership: name === leader ? "normal" : "never" });
    const old = await start(nodes, "old", role("old"), OLD);
    const others = [await start(nodes, "older", role("older"), OLD)];
    const fresh = await start(nodes, "new", role("new"), { hasUnseenHistory: true });
    await pushAndPop(fresh);
    await fresh.group.compact();
    for (const { group } of [old, ...others]) await group.compact();
    for (const { hasEmail } of [old, ...others, fresh]) ok(!hasEmail());

    await pushAndPop(old);
    await fresh.group.compact();
    ok(fresh.hasEmail(), "0.9.0 confirms only with its next write");
    deepEqual(warned(nodes), ["new"]);
    await old.group.collection(Waiting).push("bob@example.com");
    await fresh.group.compact();
    ok(!fresh.hasEmail());
    equal(fresh.group.collection(Waiting).length, 1);
  });
}
