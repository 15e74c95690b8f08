import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { runMain } from "./in-process.ts";
import { serveHere, TOKEN } from "./serve-kit.ts";

it("250,000 short inserts fit in one transaction of `mosaik sql`", async () => {
  const variables = { MOSAIK_SQL_TOKEN: TOKEN };
  await using served = await serveHere(["database:stock"], variables);
  const inserts = Array.from({ length: 250_000 }, (_, id) => `INSERT INTO orders(id,item) VALUES(${id},'tea');`);
  const script = `CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT);
    BEGIN; ${inserts.join("\n")} COMMIT;
    SELECT count(*) AS n FROM orders`;
  const { stdout, stderr } = await runMain(["sql", "stock", script, "--write", "--url", served.url], variables);
  deepEqual([stdout, stderr], ["n\n250000\n", "250000 rows changed\n"]);
});
