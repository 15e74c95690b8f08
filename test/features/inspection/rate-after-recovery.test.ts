import { doesNotMatch, equal, ok } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { importFor, openShop } from "../collections/lagging-kit.ts";
import { NETWORK_SECRET, statusCommand } from "./status-kit.ts";

scenario(
  "a member that fetches the state of a recovered group does not count its new position as writes",
  async (nodes) => {
    const { head, branch } = await openShop(nodes, undefined, () => ({ secret: NETWORK_SECRET }));
    await branch.when.reaches(await importFor(nodes, head, { bytesPerSecond: 50_000 }));
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    await nodes.sleep(30_000);
    await head.recover({ acceptDataLoss: true });
    const status = statusCommand(nodes);
    let perSecond: number | null | undefined;
    for (const endMs = nodes.nowMs() + 90_000; nodes.nowMs() < endMs; await nodes.sleep(2_000)) {
      doesNotMatch(nodes.network("branch").metrics(), /^mosaik_\S*commands_applied\S* -/m);
      const { json, survey } = await status();
      perSecond = json.groups[0]?.perSecond;
      const rates = survey.reports.map(({ groups }) => groups[0]?.perSecond ?? 0);
      ok(Math.max(...rates) < 10, `${rates} writes per second`);
    }
    equal(branch.position, head.position);
    equal(perSecond, 0);
  },
  [1],
);
