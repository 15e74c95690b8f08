// `clock: "wall"` next to the real code of 0.8.0. It needs the git history.
import { equal } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { asleep, NAMES, untilAsleep } from "../hibernation-kit.ts";
import { assertTime, DAY_MS, Pausing, Voters, Wall } from "./clock-kit.ts";

const OLD = { create: (await releaseOf("0.8.0")).createNode };

scenario("the clock jumps once a majority has left 0.8.0, and a rollback keeps the jump", async (nodes) => {
  const voters = await new Voters(nodes).start(Pausing, NAMES, OLD);
  await voters.group("ada").execute("now");
  voters.stepClocks(DAY_MS);
  await voters.start(Wall, ["ada"]);
  for (const name of NAMES) await assertTime(nodes, await voters.elect(name));
  await voters.start(Wall, ["bob"]);
  await nodes.sleep(100);
  for (const name of NAMES) await assertTime(nodes, await voters.elect(name), DAY_MS);

  await untilAsleep(nodes, 1);
  for (let second = 0; second < 35; second++) {
    await nodes.sleep(1_000);
    equal(asleep(nodes, "cyd"), 1);
  }

  for (const name of ["ada", "bob"]) await voters.start(Pausing, [name], OLD);
  await assertTime(nodes, await voters.elect("ada"), DAY_MS);
});
