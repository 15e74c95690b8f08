// Releases up to 0.11.0 do not notice a stalled link, and replace a link whenever its peer sends a new hello.
import { test } from "node:test";
import type { Director, Sim } from "../../../../src/sim/simulate.ts";
import { CURRENT, releaseOf } from "../../../compat/builds/builds.ts";
import { simulate } from "../../../support/simulate.ts";
import { answerAtDial, type Cluster, keepsConnections, startCluster, survivesFirewall } from "./stalled-links-kit.ts";

const SEEDS = { seeds: 3 };

for (const version of ["0.9.0", "0.11.0"]) {
  const release = await releaseOf(version);
  const start = (sim: Sim, old: string, groupCount: number): Promise<Cluster> => {
    (sim as Director).simulation.creatorOf = ({ name }) => (name === old ? release : CURRENT).createNode;
    return startCluster(sim, { groupCount });
  };

  for (const [role, old] of [
    ["leader", "ada"],
    ["follower", "bob"],
  ] as const) {
    test(`forgotten connections to a ${role} of ${version} are replaced in time`, () =>
      simulate(async (sim) => {
        const cluster = await start(sim, old, 10);
        await survivesFirewall(cluster, cluster.members, 6_500);
      }, SEEDS));

    for (const count of [1, 2]) {
      test(`a link to a ${role} of ${version} that answers during dial ${count} stays`, () =>
        simulate(async (sim) => {
          const cluster = await start(sim, old, 1);
          await keepsConnections(cluster, () => answerAtDial(cluster, count));
        }, SEEDS));
    }
  }
}
