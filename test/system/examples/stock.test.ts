// Runs the test that comes with examples/stock, and checks its error handler and the excerpts in its guide.
import "../../../examples/stock/test.ts";
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { DrizzleQueryError, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import Fastify from "fastify";
import { handleError } from "../../../examples/stock/errors.ts";
import { stock } from "../../../examples/stock/schema.ts";
import { openShop } from "../../../examples/stock/shop.ts";
import { mosaikError } from "../../../src/env/index.ts";
import { defineQueue, Network } from "../../../src/index.ts";
import { defineDatabase, drizzleOf, openDatabase } from "../../../src/sqlite/index.ts";
import { ROOT } from "../../support/root.ts";

async function responseTo(route: () => Promise<unknown>): Promise<[number, string]> {
  const response = await Fastify().setErrorHandler(handleError).get("/", route).inject("/");
  return [response.statusCode, response.json().message.split(".")[0]];
}

test("the shop invites a retry only if that is safe and can succeed", async () => {
  await using network = await Network.create("shop", { expect: 1, logger: false });
  const db = openDatabase(network, defineDatabase("stock", { migrations: [] }));
  const orm = drizzleOf(drizzle, db);
  const insert = async () => orm.insert(stock).values({ item: "tea", count: 1 });
  deepEqual(await responseTo(insert), [500, "Something went wrong"]);
  await db.close();
  deepEqual(await responseTo(insert), [503, "Nothing was changed"]);
  deepEqual(await responseTo(() => orm.transaction(async (tx) => tx.run(sql`SELECT 1`))), [503, "Nothing was changed"]);

  const unknown = mosaikError("closed", "the node closed", { outcome: "unknown" });
  for (const error of [unknown, new DrizzleQueryError("INSERT", [], unknown)])
    deepEqual(await responseTo(() => Promise.reject(error)), [500, "This may have worked"]);
});

test("a shop whose migration has failed takes no jobs", { timeout: 60_000 }, async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-stock-"));
  t.after(() => rmSync(dataDir, { recursive: true, force: true }));
  {
    await using earlier = await Network.create("shop", { dataDir, expect: 1, logger: false });
    await openDatabase(earlier, defineDatabase("stock", { migrations: ["CREATE TABLE other (id)"] })).when.online();
  }
  await using network = await Network.create("shop", { dataDir, expect: 1, logger: false });
  const group = network.collections.join("shop");
  const shipments = group.collection(defineQueue("shipments"));
  const { result } = await shipments.add({ id: "1", customer: "ada", item: "tea" });
  t.mock.method(console, "error", () => {});
  await rejects(openShop(network, { ship: async () => {} }).listOrders("ada"));
  await group.sync();
  equal(shipments.get(result.id)?.attempts, 0);
});

test("the shop's guide quotes its source", () => {
  const unindented = (path: string) => readFileSync(join(ROOT, path), "utf8").replace(/^ +/gm, "");
  const source = ["shop", "errors"].map((name) => unindented(`examples/stock/${name}.ts`)).join("");
  const [guide = ""] = unindented("docs/guides/web-application.md").split("## The second deploy");
  const excerpts = [...guide.matchAll(/^```typescript\n(.*?)^```$/gms)];
  ok(excerpts.length > 0);
  for (const [, excerpt = ""] of excerpts) ok(source.includes(excerpt), excerpt);
});
