import { deepEqual } from "node:assert/strict";
import { type Counters, scenario } from "./nodes.ts";

scenario(
  "an in-memory group forms again after a full restart, even if its observer never met most of the voters",
  async (nodes) => {
    const names = Array.from({ length: 10 }, (_, i) => `member ${i}`);
    const [before] = (await nodes.online(names.slice(0, 5))) as [Counters];
    await nodes.online(names.slice(5), { expect: 5 });
    await before.execute({ add: 1 });
    const [observer] = (await nodes.online(["observer"], { leadership: "observer" })) as [Counters];
    for (const name of names) nodes.kill(name);
    nodes.invariants.onExtinct();
    // The first new member has the time to follow the observer's dead incarnation.
    const [after] = (await nodes.join(names.slice(0, 1), { expect: 5 })) as [Counters];
    await nodes.sleep(3_000);
    await nodes.join(names.slice(1, 5), { expect: 5 });
    await after.execute({ add: 7 }, { timeoutMs: 60_000 });
    await nodes.within(
      60_000,
      nodes.until(() => observer.state === "online"),
    );
    deepEqual(await observer.query("value"), { position: 1, result: 7 });
  },
  [1, 2, 3],
);
