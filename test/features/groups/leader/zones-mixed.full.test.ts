// The rules of zones.test.ts next to a 0.9.0 member, which ignores zones. It needs the git history.
import { equal, match } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { counted, scenario } from "../../../support/groups/nodes.ts";
import { ZonedFleet } from "./zones-kit.ts";

const { createNode: create } = await releaseOf("0.9.0");

for (const old of ["a1", "c2"]) {
  scenario(`the join order decides under any leader while ${old} runs 0.9.0, and zones afterwards`, async (nodes) => {
    const fleet = new ZonedFleet(nodes);
    fleet.overrides.set(old, { create });
    await fleet.rollOut(["a1", "a2", "a3", "b1", "b2", "c1", "c2"]);
    await fleet.of(old).execute({ add: 7 });
    equal(fleet.spread, "aaabb");
    await fleet.assertAtRest();
    await nodes.sleep(100_000);
    match(fleet.advisories.join(), new RegExp(`zone \`a\` .* 3 of its 5 voters: set \`zone\` .*\`${old}\``));
    fleet.overrides.clear();
    await fleet.restart(old);
    await nodes.sleep(15_000);
    equal(fleet.spread, "aabbc");
    fleet.overrides.set(old, { create });
    await fleet.restart(old);
    await nodes.sleep(15_000);
    equal(fleet.spread, "aaabb");
    equal(await counted(fleet.of(old), "strong"), 7);
  });
}
