// 0.5.0 never holds its writes back, so the other members do not either.
import { doesNotReject, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { Director } from "../../../src/sim/simulate.ts";
import { Freeze } from "../../../src/sqlite/file/freeze.ts";
import { CURRENT, openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { COMPACTING, insert, replacing } from "./member-kit.ts";

const release = await releaseOf("0.5.0");

const withSmallLimit = (allows: Freeze["allows"]): Freeze["allows"] =>
  function (this: Freeze, weight, gauges) {
    return allows.call(this, 20_000 * weight, gauges);
  };

test("next to a member of 0.5.0, a backup ends at its limit, and no write waits", () =>
  replacing(Freeze.prototype, "allows", withSmallLimit, async () => {
    await simulate(
      async (sim) => {
        (sim as Director).simulation.creatorOf = ({ name }) => (name === "old" ? release : CURRENT).createNode;
        const open = async (name: string) =>
          openDatabase((await sim.node(name)).network, "shop", { ...COMPACTING, expect: 3 } as never);
        const dbs = [await open("ada"), await open("bob"), await open("old")] as const;
        await dbs[0].query("INSERT INTO t (padding) VALUES (zeroblob(2500000))");
        const backup = dbs[0].backup()[Symbol.asyncIterator]();
        await backup.next();
        await doesNotReject(insert(dbs[1], 60));
        await rejects(backup.next(), /changed too much/);
      },
      { seeds: 1 },
    );
  }));
