// libsql's floats in a database that 0.6.0 has stored, and the repairs in the changelog. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { libsqlOf } from "../../../src/sqlite/index.ts";
import { type Build, CURRENT, releaseWith } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { ROOT } from "../../support/root.ts";
import { column } from "./kit.ts";
import { clusterOf } from "./stored-kit.ts";

const release = await releaseWith<Build & { libsqlOf: typeof libsqlOf }>(
  "0.6.0",
  'export { libsqlOf } from "./src/sqlite/index.ts";',
);
const page = readFileSync(join(ROOT, "docs/changelog-archive.md"), "utf8");
const [TO_INTEGERS = "", TO_FLOATS = ""] = page.match(/^UPDATE items .*/gm) ?? [];
const [INSERT, FIND] = ["INSERT INTO items VALUES (?)", "SELECT * FROM items WHERE code = ?"];
const migrations = ["CREATE TABLE items (code TEXT); INSERT INTO items VALUES ('007'), ('1.5'), ('tea')"];

/** @returns the number of rows */
async function runWithFloat(libsql: ReturnType<typeof libsqlOf>, sql: string, value: number): Promise<number> {
  const requests = [{ type: "execute", stmt: { sql, args: [{ type: "float", value }] } }, { type: "close" }];
  const body = JSON.stringify({ requests });
  const response = await libsql.fetch(`${libsql.url}/v2/pipeline`, { method: "POST", body });
  return JSON.parse(await response.text()).results[0].response.result.rows.length;
}

scenario(
  "a write of 0.6.0 keeps its integer, a new one binds a float, and the documented repairs work",
  async (nodes) => {
    const cluster = clusterOf(nodes);
    const [old] = await cluster.open(release, { migrations });
    await runWithFloat(release.libsqlOf(old), INSERT, 5);
    equal(await runWithFloat(release.libsqlOf(old), FIND, 5), 1);

    const dbs = await cluster.open(CURRENT, { migrations });
    const [db, libsql] = [dbs[0], libsqlOf(dbs[0])];
    await runWithFloat(libsql, INSERT, 6);
    for (const one of dbs) deepEqual(await column(one, "SELECT code FROM items"), ["007", "1.5", "tea", "5", "6.0"]);
    equal(await runWithFloat(libsql, FIND, 5), 0);
    await db.query(TO_FLOATS);
    equal(await runWithFloat(libsql, FIND, 5), 1);
    await db.query(TO_INTEGERS);
    deepEqual(await column(db, "SELECT code FROM items"), ["007", "1.5", "tea", "5", "6"]);
  },
);
