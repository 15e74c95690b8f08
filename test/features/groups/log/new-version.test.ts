import { deepEqual, equal } from "node:assert/strict";
import { defineMachine } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

scenario("commands and snapshots keep the previous version while a deploy can be rolled back", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const snapshotVersions = new Set<number>();
  const start = async (version: number) => {
    const machine = defineMachine("tally", {
      version,
      state: () => ({}),
      commands: { version: (_state, _input: null, context) => context.version },
      queries: {},
      snapshot(_state, agreed) {
        snapshotVersions.add(agreed);
        return [0];
      },
      restore: () => ({}),
    });
    const network = await nodes.start("ada", { disk });
    return network.groups.join("tally", { machine, expect: 1, tuning: { snapshotEveryEntries: 16 } });
  };
  await (await start(1)).execute({ version: null });
  await nodes.network("ada").close();
  snapshotVersions.clear();
  const group = await start(2);
  await nodes.sleep(2_000);
  for (let count = 0; count < 40; count++) equal((await group.execute({ version: null })).result, 1);
  await nodes.sleep(2_000);
  deepEqual([...snapshotVersions], [1]);
});
