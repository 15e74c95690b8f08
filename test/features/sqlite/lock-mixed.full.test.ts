// The writer lock next to the real code of the previous release. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import type { Database, Queryable } from "../../../src/sqlite/index.ts";
import { CURRENT, latestRelease } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { holdAndQueue, openMembers, waitAfter } from "./crashed-holder-kit.ts";
import { concurrently } from "./group-commit-kit.ts";
import { column } from "./kit.ts";

const release = await latestRelease();

scenario("members of the previous release follow a leader that frees their crashed peer's lock", async (nodes) => {
  const [, victim, survivor] = await openMembers(nodes, [CURRENT, release, release]);
  await holdAndQueue(nodes, victim.db);
  const waitedMs = await waitAfter(nodes, survivor.db, () => nodes.kill(victim.name));
  ok(waitedMs < 200, `${waitedMs} ms`);
});

scenario(
  "callbacks run once, and read-only ones see one state, under a leader of the previous release",
  async (nodes) => {
    const [old, ...current] = await openMembers(nodes, [release, CURRENT, CURRENT]);
    const count = async (tx: Queryable) => (await column(tx, "SELECT count(*) FROM log"))[0] as number;
    const append = async (tx: Queryable): Promise<void> => {
      const next = await count(tx);
      await nodes.sleep(5);
      await tx.query("INSERT INTO log VALUES (?)", [next]);
    };
    let runs = 0;
    const appendOnce = (db: Database) => db.transaction((tx) => append(tx).finally(() => runs++));
    const report = async (tx: Queryable): Promise<void> =>
      equal(await count(tx), await nodes.sleep(30).then(() => count(tx)));
    await Promise.all([
      concurrently(4, () => old.db.transaction(append)),
      ...current.flatMap(({ db }) => [
        concurrently(4, () => appendOnce(db)),
        db.transaction(report, { readOnly: true }),
      ]),
    ]);
    equal(runs, 8);
    deepEqual(
      await column(old.db, "SELECT tag FROM log ORDER BY rowid"),
      Array.from({ length: 12 }, (_, at) => at),
    );
  },
);
