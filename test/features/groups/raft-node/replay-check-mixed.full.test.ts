import { deepEqual, equal } from "node:assert/strict";
import type { defineMachine } from "../../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { latestVersion } from "../../../compat/builds/releases.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { book, bookings, NAMES, reporters, serviceOf } from "../bookings-kit.ts";

const released = await releaseWith<Build & { defineMachine: typeof defineMachine }>(
  latestVersion(),
  'export { defineMachine } from "./src/groups/index.ts";',
);

scenario(
  "an unchanged state machine is never reported through crashes and failed commands, next to the previous release",
  async (nodes) => {
    const { startAll, deploy, crash } = serviceOf(nodes, 3, 30);
    const random = nodes.world.random.fork("faults");
    // A new group would otherwise start with a log format that the release lacks.
    await startAll(bookings(100, [], released.defineMachine));
    await startAll(bookings());
    for (let round = 0; round < 12; round++) {
      const name = random.pick([...NAMES, "observer"]);
      if (nodes.has(name) && random.chance(1, 2)) crash(name);
      const group =
        round % 3 === 0
          ? await deploy(name, bookings(100, [], released.defineMachine), { create: released.createNode })
          : await deploy(name, bookings());
      await book(group, random.below(8), `round-${round}`);
      const failure = await group
        .execute({ book: { guest: `failed-${round}`, seats: -1 } })
        .catch((error) => error.code);
      equal(failure, "command-failed");
      await nodes.sleep(random.pick([0, 100, 4_000]));
    }
    deepEqual(reporters(nodes), []);
  },
);
