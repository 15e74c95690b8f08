// Written against version 0.12.0. The next version must compile and run it unchanged, or give an upgrade step.
import { MosaikError, Network } from "mosaik";
import { type DatabaseConnection, defineDatabase, libsqlOf, openDatabase } from "mosaik/sqlite";

async function take(connection: DatabaseConnection, count: number): Promise<void> {
  await connection.query("BEGIN");
  try {
    await connection.query("UPDATE stock SET count = count - :count", { count });
    await connection.query("COMMIT");
  } finally {
    if (connection.isInTransaction) await connection.query("ROLLBACK");
  }
}

const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const db = openDatabase(network, defineDatabase("stock"), { expect: 1 });
const connection = db.connect({ transactionTimeoutMs: 30_000 });
await connection.exec(
  "CREATE TABLE stock (item TEXT, count INT CHECK (count >= 0)); INSERT INTO stock VALUES ('tea', 3)",
);
await take(connection, 2);
const code = await take(connection, 2).catch((error: unknown) =>
  MosaikError.is(error, "command-rejected") ? error.details.sqliteCode : error,
);
await connection.close();
const { rows, declaredTypes } = await db.query<{ count: number }>("SELECT count FROM stock", [], { types: true });
console.log(`${code}, ${rows[0]?.count} left as ${declaredTypes?.[0]}`);

const libsql = libsqlOf(db, { readOnly: true });
const requests = [{ type: "execute", stmt: { sql: "SELECT item FROM stock" } }, { type: "close" }];
const response = await libsql.fetch(`${libsql.url}/v2/pipeline`, {
  method: "POST",
  body: JSON.stringify({ requests }),
});
console.log(`${response.status} ${JSON.parse(await response.text()).results[0].response.result.rows[0][0].value}`);
await network.close();
