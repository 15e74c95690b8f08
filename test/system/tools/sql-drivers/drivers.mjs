// Opens each library on mosaik's `db` or `url`, or else with its usual driver on a `file`, and gives it the methods that the suite calls.
// `update` and `remove` select rows by their `amount`.

/** Calls a template tag with a statement that has placeholders. */
function tagged(tag, sql, params = []) {
  const parts = sql.split("?");
  return tag(Object.assign(parts, { raw: parts }), ...params);
}

/** For a library without nested transactions. */
async function withSavepoint(orm, work) {
  await orm.run("SAVEPOINT nested");
  try {
    return await work(orm);
  } catch (error) {
    await orm.run("ROLLBACK TO nested");
    throw error;
  } finally {
    await orm.run("RELEASE nested");
  }
}

async function libsqlClientOf({ mosaik, db, file }) {
  const { createClient } = await import(file ? "@libsql/client" : "@libsql/client/http");
  return createClient(file ? { url: `file:${file}` } : mosaik.libsqlOf(db));
}

export async function knex({ mosaik, db, file }) {
  const { default: create } = await import("knex");
  const pool = { afterCreate: (connection, done) => connection.run("PRAGMA foreign_keys = ON", done) };
  const root = file
    ? create({ client: "sqlite3", connection: { filename: file }, useNullAsDefault: true, pool })
    : mosaik.knexOf(create, db, { pool });
  const wrap = (on) => ({
    all: (sql, params = []) => on.raw(sql, params),
    run: (sql) => on.raw(sql),
    first: () => on("items").first(),
    insert: async (row) => (await on("items").insert(row))[0],
    update: (amount, values) => on("items").where({ amount }).update(values),
    remove: (amount) => on("items").where({ amount }).delete(),
    transaction: (work) => on.transaction((tx) => work(wrap(tx))),
  });
  return { orm: wrap(root), close: () => root.destroy() };
}

function nullableColumnsOf(types) {
  return Object.fromEntries(Object.entries(types).map(([name, type]) => [name, { type, nullable: true }]));
}

export async function typeorm({ mosaik, db, file }) {
  const { DataSource, EntitySchema } = await import("typeorm");
  const types = { name: String, parent: Number, amount: Number, price: "real", flag: Boolean, at: Date, bytes: Buffer };
  const id = { type: "integer", primary: true, generated: true };
  const Item = new EntitySchema({ name: "items", columns: { id, ...nullableColumnsOf(types) } });
  const source = file
    ? new DataSource({ type: "better-sqlite3", database: file, entities: [Item] })
    : mosaik.typeormOf(DataSource, db, { entities: [Item] });
  await source.initialize();
  const wrap = (on) => ({
    all: (sql, params) => on.query(sql, params),
    run: (sql) => on.query(sql),
    first: () => on.findOneBy(Item, { id: 1 }),
    insert: async (row) => (await on.save(Item, row)).id,
    update: async (amount, values) => (await on.update(Item, { amount }, values)).affected,
    remove: async (amount) => (await on.delete(Item, { amount })).affected,
    transaction: (work) => on.transaction((tx) => work(wrap(tx))),
  });
  return { orm: wrap(source.manager), close: () => source.destroy() };
}

export async function kysely({ mosaik, db, file }) {
  const library = await import("kysely");
  const database = file && new (await import("better-sqlite3")).default(file);
  const root = file
    ? new library.Kysely({ dialect: new library.SqliteDialect({ database }) })
    : mosaik.kyselyOf(library, db);
  // Kysely converts no values, and better-sqlite3 takes neither booleans nor dates.
  const plain = (row) => (row.at ? { ...row, flag: Number(row.flag), at: row.at.toISOString() } : row);
  const wrap = (on) => ({
    all: async (sql, params) => (await tagged(library.sql, sql, params).execute(on)).rows,
    run: async (sql) => (await tagged(library.sql, sql).execute(on)).numAffectedRows,
    first: () => on.selectFrom("items").selectAll().executeTakeFirst(),
    insert: async (row) => (await on.insertInto("items").values(plain(row)).executeTakeFirst()).insertId,
    update: async (amount, values) =>
      (await on.updateTable("items").set(values).where("amount", "=", amount).executeTakeFirst()).numUpdatedRows,
    remove: async (amount) =>
      (await on.deleteFrom("items").where("amount", "=", amount).executeTakeFirst()).numDeletedRows,
    transaction: (work) =>
      on === root ? on.transaction().execute((tx) => work(wrap(tx))) : withSavepoint(wrap(on), work),
  });
  return { orm: wrap(root), close: () => root.destroy() };
}

/** Drizzle's usual asynchronous driver is libsql. With better-sqlite3, a transaction cannot await anything. */
export async function drizzleOnLibsql(target) {
  const { drizzle } = await import("drizzle-orm/libsql/http");
  return wrapDrizzle(drizzle({ client: await libsqlClientOf(target) }), "rowsAffected");
}

export async function drizzleOnAdapter(target) {
  if (target.file) return drizzleOnLibsql(target);
  const { drizzle } = await import("drizzle-orm/sqlite-proxy");
  return wrapDrizzle(target.mosaik.drizzleOf(drizzle, target.db), "changes");
}

async function wrapDrizzle(root, countField) {
  const { eq, sql: tag } = await import("drizzle-orm");
  const { blob, integer, real, sqliteTable, text } = await import("drizzle-orm/sqlite-core");
  const items = sqliteTable("items", {
    id: integer().primaryKey(),
    name: text(),
    parent: integer(),
    amount: integer(),
    price: real(),
    flag: integer({ mode: "boolean" }),
    at: integer({ mode: "timestamp_ms" }),
    bytes: blob({ mode: "buffer" }),
  });
  const wrap = (on) => ({
    all: (sql, params) => on.all(tagged(tag, sql, params)),
    run: async (sql) => (await on.run(tagged(tag, sql)))[countField],
    first: () => on.select().from(items).get(),
    insert: async (row) => (await on.insert(items).values(row)).lastInsertRowid,
    update: async (amount, values) => (await on.update(items).set(values).where(eq(items.amount, amount)))[countField],
    remove: async (amount) => (await on.delete(items).where(eq(items.amount, amount)))[countField],
    transaction: (work) => on.transaction((tx) => work(wrap(tx))),
  });
  return { orm: wrap(root) };
}

export async function libsql(target) {
  const client = await libsqlClientOf(target);
  const wrap = (on) => {
    const execute = (sql, args = []) => on.execute({ sql, args });
    return {
      all: async (sql, params) => (await execute(sql, params)).rows,
      run: async (sql) => (await execute(sql)).rowsAffected,
      first: async () => (await execute("SELECT * FROM items")).rows[0],
      async insert(row) {
        const names = Object.keys(row);
        return (await execute(`INSERT INTO items (${names}) VALUES (${names.map((name) => `:${name}`)})`, row))
          .lastInsertRowid;
      },
      update: async (amount, { price }) =>
        (await execute("UPDATE items SET price = ? WHERE amount = ?", [price, amount])).rowsAffected,
      remove: async (amount) => (await execute("DELETE FROM items WHERE amount = ?", [amount])).rowsAffected,
      async transaction(work) {
        if (on !== client) return withSavepoint(wrap(on), work);
        const tx = await client.transaction("write");
        try {
          const result = await work(wrap(tx));
          await tx.commit();
          return result;
        } finally {
          tx.close();
        }
      },
    };
  };
  return { orm: wrap(client), close: () => client.close() };
}

export async function mikroOrm({ url, file }) {
  const { EntitySchema, MikroORM } = await import(file ? "@mikro-orm/sqlite" : "@mikro-orm/libsql");
  const types = {
    name: "text",
    parent: "integer",
    amount: "integer",
    price: "float",
    flag: "boolean",
    at: "datetime",
    bytes: "blob",
  };
  const Item = new EntitySchema({
    name: "items",
    properties: { id: { type: "integer", primary: true }, ...nullableColumnsOf(types) },
  });
  const root = await MikroORM.init({
    entities: [Item],
    dbName: file ?? url,
    password: url && process.env.MOSAIK_SQL_TOKEN,
  });
  const wrap = (on) => ({
    all: (sql, params) => on.execute(sql, params),
    run: async (sql) => (await on.execute(sql, [], "run")).affectedRows,
    first: () => on.fork().findOne(Item, 1),
    insert: (row) => on.insert(Item, row),
    update: (amount, values) => on.nativeUpdate(Item, { amount }, values),
    remove: (amount) => on.nativeDelete(Item, { amount }),
    transaction: (work) => on.transactional((tx) => work(wrap(tx))),
  });
  return { orm: wrap(root.em.fork()), close: () => root.close() };
}

export async function prisma({ mosaik, db, file }) {
  const { PrismaClient } = (await import("./prisma-client/index.js")).default;
  const adapter = file
    ? new (await import("@prisma/adapter-better-sqlite3")).PrismaBetterSqlite3({ url: `file:${file}` })
    : new (await import("@prisma/adapter-libsql")).PrismaLibSql(mosaik.libsqlOf(db));
  const root = new PrismaClient({ adapter, transactionOptions: { maxWait: 30_000, timeout: 30_000 } });
  const wrap = (on) => ({
    all: (sql, params = []) => on.$queryRawUnsafe(sql, ...params),
    run: (sql) => on.$executeRawUnsafe(sql),
    first: () => on.items.findFirst(),
    insert: async (data) => (await on.items.create({ data })).id,
    update: async (amount, data) => (await on.items.updateMany({ where: { amount }, data })).count,
    remove: async (amount) => (await on.items.deleteMany({ where: { amount } })).count,
    transaction: (work) => on.$transaction((tx) => work(wrap(tx))),
  });
  return { orm: wrap(root), close: () => root.$disconnect() };
}
