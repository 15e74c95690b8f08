// Next.js evaluates mosaik once for each bundle, so the objects of one copy reach the functions of another.
import { deepEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { pathToFileURL } from "node:url";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { buildSync } from "esbuild";
import * as kysely from "kysely";
import * as mosaik from "../../../src/index.ts";
import * as sqlite from "../../../src/sqlite/index.ts";
import { ROOT } from "../../compat/builds/releases.ts";
import { column } from "./kit.ts";

const first = { ...mosaik, ...sqlite };
const second = await bundleCopy();
const migrations = ["CREATE TABLE orders (item TEXT UNIQUE)"];
const startNode = () => first.Network.create("shop", { listen: "127.0.0.1:0", logger: false });

async function bundleCopy(): Promise<typeof first> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-copy-"));
  const outfile = join(folder, "copy.mjs");
  try {
    buildSync({
      stdin: { contents: 'export * from "./src/index.ts"; export * from "./src/sqlite/index.ts";', resolveDir: ROOT },
      // The copy finds SQLite relative to this file.
      define: { "import.meta.url": JSON.stringify(pathToFileURL(join(ROOT, "src/sqlite/member/embedded.ts"))) },
      ...{ outfile, bundle: true, format: "esm", platform: "node", target: "node20" },
    });
    return await import(pathToFileURL(outfile).href);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

for (const part of ["defineDatabase", "openDatabase", "drizzleOf", "kyselyOf", "openOutbox", "defineQueue"] as const)
  it(`messages become jobs if \`${part}\` comes from another copy`, async () => {
    notEqual(second[part], first[part]);
    const mixed: typeof first = { ...first, [part]: second[part] };
    await using network = await startNode();
    const db = mixed.openDatabase(network, mixed.defineDatabase("orders", { migrations }), { expect: 1 });
    const jobs = network.collections.join("jobs", { expect: 1 });
    const outbox = mixed.openOutbox(db, jobs, mixed.defineQueue<string>("shipments"));
    const orm = mixed.drizzleOf(drizzle, db);
    await rejects(
      orm.transaction((tx) => outbox.add(tx, "undone").then(() => tx.rollback())),
      /Rollback/,
    );
    await db.transaction((tx) => outbox.add(tx, "plain"));
    await orm.transaction((tx) => outbox.add(tx, "Drizzle"));
    await mixed
      .kyselyOf<kysely.Kysely<object>>(kysely, db)
      .transaction()
      .execute((tx) => outbox.add(tx, "Kysely"));
    const shipped: string[] = [];
    await new Promise<void>((resolve) =>
      jobs.collection(first.defineQueue<string>("shipments")).work(({ value }) => {
        if (shipped.push(value) === 3) resolve();
      }),
    );
    deepEqual(shipped, ["plain", "Drizzle", "Kysely"]);
  });

it("the handles of two copies share a member, retry after a conflict, and keep an error's stack", async () => {
  await using network = await startNode();
  const one = first.openDatabase(network, first.defineDatabase("orders", { migrations }), { expect: 1 });
  const other = second.openDatabase(network, second.defineDatabase("orders", { migrations }), { expect: 1 });
  let runs = 0;
  await other.transaction(
    async (tx) => {
      await tx.query("INSERT INTO orders SELECT 'after ' || count(*) FROM orders RETURNING item");
      if (++runs <= 2) await one.query("INSERT INTO orders VALUES (?)", [`run ${runs}`]);
    },
    { optimistic: true },
  );
  deepEqual(await column(one, "SELECT item FROM orders ORDER BY rowid"), ["run 1", "run 2", "after 2"]);
  const failing = other.transaction(async function insertDuplicate() {
    await one.query("INSERT INTO orders VALUES ('run 1')");
  });
  const error: unknown = await failing.catch((cause) => cause);
  ok(second.MosaikError.is(error, "command-rejected"));
  ok(error.stack?.includes("insertDuplicate"));
});

it("a cache stores nothing that a transaction of another copy has computed", async () => {
  await using network = await startNode();
  const db = second.openDatabase(network, second.defineDatabase("orders", { migrations }), { expect: 1 });
  const group = network.collections.join("caches", { expect: 1 });
  const cache = group.collection(first.defineCache<string, string>("items", { ttlMs: 60_000 }));
  await group.when.online();
  await db.transaction(() => cache.getOrCompute("callback", async () => "uncommitted"));
  await using connection = db.connect();
  await connection.query("BEGIN");
  // The end of one copy's last transaction must not hide those of the other copy.
  await first.openDatabase(network, first.defineDatabase("other"), { expect: 1 }).connect().exec("BEGIN; COMMIT");
  await cache.getOrCompute("connection", () => connection.query("SELECT 1").then(() => "uncommitted"));
  for (const key of ["callback", "connection"]) equal(await cache.getOrCompute(key, async () => "fresh"), "fresh");
});
