// Symptoms with the real nodes and the real command of 0.11.0. It needs the git history.
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import type { ClusterStatus } from "../../../src/inspection/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import type { CommandCode } from "./hidden-groups-kit.ts";
import { statusCommand } from "./status-kit.ts";
import { blockLeaders, dropLink, fillDisks, keepCalling, NAMES, startShop } from "./symptoms-kit.ts";

const release = await releaseWith<Build & CommandCode>(
  "0.11.0",
  'export { clusterStatusOf, InspectionClient, Surveyor } from "./src/inspection/index.ts";',
);
const SYMPTOMS = ["calls-failing advisory", "leader-changing advisory", "link-dropping advisory"];
const OLD_NODES: Record<string, readonly string[]> = { none: [], "two of three": ["ada", "bob"], all: NAMES };

/** The verdict decides the exit code. */
function outcomeOf({ verdict, nodes, problems }: ClusterStatus): unknown {
  const codes = [...new Set(problems.map(({ code, level }) => `${code} ${level}`))].sort();
  return [verdict, nodes.filter(({ hasAnswered }) => hasAnswered).length, codes];
}

for (const [which, old] of Object.entries(OLD_NODES)) {
  const optionsOf = (name: string) => (old.includes(name) ? { create: release.createNode } : {});

  scenario(`symptoms leave the verdict of both commands alone, with nodes of 0.11.0: ${which}`, async (nodes) => {
    const { ada, bob, cyd } = await startShop(nodes, { optionsOf });
    await dropLink(nodes, 4);
    await blockLeaders(nodes, [ada, bob, cyd], 4);
    await keepCalling(nodes, 30_000, () => cyd.orders.query({ price: "throw" }));
    const expected = ["well", 3, old.includes("cyd") ? [] : SYMPTOMS];
    const { json, text } = await statusCommand(nodes)();
    deepEqual(outcomeOf(json), expected);
    (old.includes("cyd") ? doesNotMatch : match)(text, /query-failed: 30 on cyd$/m);
    deepEqual(outcomeOf((await statusCommand(nodes, release)()).json), expected);
  });

  scenario(
    `only today's command calls a majority of full disks down, with nodes of 0.11.0: ${which}`,
    async (nodes) => {
      await fillDisks(nodes, await startShop(nodes, { optionsOf }), "bob", "cyd");
      deepEqual(outcomeOf((await statusCommand(nodes)()).json), ["down", 3, ["storage-full down"]]);
      deepEqual(outcomeOf((await statusCommand(nodes, release)()).json), ["degraded", 3, ["storage-full degraded"]]);
    },
  );
}
