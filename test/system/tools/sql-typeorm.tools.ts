// TypeORM's migrations and upserts, in the newest version and the oldest that the manual names.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { typeormOf } from "../../../src/sqlite/index.ts";
import { column } from "../../features/sqlite/kit.ts";
import { findTypeorms } from "./sql-packages.ts";
import { serve } from "./sql-project.ts";

/** TypeORM is not a dependency, so its types are missing. */
type Orm = ReturnType<NodeJS.Require>;
type Step = (source: Orm, runner: Orm) => Promise<unknown>;

const SLOW = { timeout: 300_000 };
const SCHEMA = `CREATE TABLE plans (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL);
  CREATE TABLE customers (plan REFERENCES plans ON DELETE CASCADE)`;
const NAMES = "SELECT name FROM plans ORDER BY name";
const ID = { type: "integer", primary: true, generated: true };
const UUID = { type: "varchar", generated: "uuid" };

/** The columns of an entity besides `email`, and those of them that the database or TypeORM fills. */
const KEYS: Record<string, { columns: object; generated: string[]; given?: object }> = {
  increment: { columns: { id: ID }, generated: ["id"] },
  rowid: { columns: { id: { ...ID, generated: "rowid" } }, generated: ["id"] },
  uuid: { columns: { id: { ...UUID, primary: true, name: "user id" } }, generated: ["id"] },
  default: {
    columns: { id: { type: "text", primary: true, default: () => "lower(hex(randomblob(8)))" } },
    generated: ["id"],
  },
  composite: {
    columns: { tenant: { type: "integer", primary: true }, id: { ...UUID, primary: true } },
    generated: ["id"],
    given: { tenant: 7 },
  },
  "increment and uuid": { columns: { id: ID, token: UUID }, generated: ["id", "token"] },
};

for (const { name, modules } of findTypeorms()) {
  const { BaseEntity, DataSource, EntitySchema } = createRequire(modules)("typeorm");
  class Plan extends BaseEntity {}
  const entities = [
    new EntitySchema({ name: "Plan", target: Plan, tableName: "plans", columns: { id: ID, name: { type: "text" } } }),
  ];

  /** @param step - both directions of the only migration */
  const openWith = async (t: TestContext, step: Step) => {
    const served = await serve(t);
    await served.db.connect().exec(SCHEMA);
    const run = (runner: Orm): Promise<unknown> => step(runner.dataSource ?? runner.connection, runner);
    class Seed1700000000001 {
      up = run;
      down = run;
    }
    const start = (): Promise<Orm> =>
      (typeormOf(DataSource, served.db, { entities, migrations: [Seed1700000000001] } as never) as Orm).initialize();
    return { ...served, start, orm: await start() };
  };
  const open = async (t: TestContext, ...schemas: object[]): Promise<Orm> => {
    const options = { entities: schemas.map((schema) => new EntitySchema(schema)), synchronize: true };
    return (typeormOf(DataSource, (await serve(t)).db, options as never) as Orm).initialize();
  };

  describe(`a migration that uses its data source, with ${name}`, SLOW, () => {
    it("runs once if three instances start together", async (t) => {
      const { db, start } = await openWith(t, (source) => source.getRepository(Plan).save({ name: "free" }));
      const sources = await Promise.all([start(), start(), start()]);
      await Promise.all(sources.map((source) => source.runMigrations()));
      deepEqual(await column(db, NAMES), ["free"]);
    });

    for (const transaction of ["all", "each"])
      it(`commits or rolls back all its calls in the mode ${transaction}, in both directions`, async (t) => {
        let fails = true;
        const { db, orm } = await openWith(t, async (source, runner) => {
          await runner.query("INSERT INTO plans (name) VALUES ('a')");
          equal(await imported.count(), (await runner.query(NAMES)).length);
          await imported.save({ name: "b" });
          await source.manager.insert(Plan, { name: "c" });
          await source.query("INSERT INTO plans (name) VALUES ('d')");
          await source.transaction((tx: Orm) => Promise.all([tx.save(Plan, { name: "e" }), imported.count()]));
          await source.createQueryBuilder().insert().into(Plan).values({ name: "f" }).execute();
          await Plan["create"]({ name: "g" }).save();
          const own = source.createQueryRunner();
          await own.query("INSERT INTO plans (name) VALUES ('h')");
          await Promise.all([own.release(), runner.release()]);
          if (fails) throw new Error("regretted");
        });
        const imported: Orm = orm.getRepository(Plan);
        let expected = "";
        for (const method of ["runMigrations", "undoLastMigration"]) {
          fails = true;
          await rejects(orm[method]({ transaction }), /regretted/);
          deepEqual(await column(db, NAMES), [...expected]);
          fails = false;
          await orm[method]({ transaction });
          expected += "abcdefgh";
          deepEqual(await column(db, NAMES), [...expected].sort());
        }
      });

    it("shares its pragma and its own transaction in the mode none", async (t) => {
      const { db, orm } = await openWith(t, async (source, runner) => {
        await runner.query("PRAGMA foreign_keys = OFF");
        await source.getRepository(Plan).delete(1);
        await runner.query("PRAGMA foreign_keys = ON");
        await runner.startTransaction();
        await source.getRepository(Plan).save({ name: "undone" });
        await runner.rollbackTransaction();
      });
      await db.connect().exec("INSERT INTO plans VALUES (1, 'old'); INSERT INTO customers VALUES (1)");
      await orm.runMigrations({ transaction: "none" });
      deepEqual(await column(db, "SELECT name FROM plans UNION ALL SELECT plan FROM customers"), [1]);
    });
  });

  describe(`concurrent calls during a migration, with ${name}`, SLOW, () => {
    for (const transaction of ["all", "none"])
      it(`keeps its concurrent transactions apart in the mode ${transaction}`, async (t) => {
        const { db, orm } = await openWith(t, (source) => {
          const add = async (name: string): Promise<void> => {
            await source.getRepository(Plan).save({ name });
            if (name === "b") throw new Error("regretted");
          };
          return Promise.allSettled([..."abc"].map((name) => source.transaction(() => add(name))));
        });
        await orm.runMigrations({ transaction });
        deepEqual(await column(db, NAMES), ["a", "c"]);
      });

    it("commits none of the calls that continue after it has failed", async (t) => {
      let calls: Promise<unknown>[] = [];
      const { db, orm } = await openWith(t, (source) => {
        const plans = source.getRepository(Plan);
        const late = failure.then(() => plans.insert({ name: "late" }));
        calls = [plans.save({ name: null }), plans.save({ name: "queued" }), late];
        return Promise.all(calls);
      });
      const failure: Promise<void> = rejects(orm.runMigrations(), /NOT NULL/);
      await failure;
      await Promise.allSettled(calls);
      deepEqual(await column(db, NAMES), []);
    });

    it("lets the work that it has not awaited finish", async (t) => {
      let later: Promise<unknown> | undefined;
      const { db, orm } = await openWith(t, async (source) => {
        for (const name of "abc") void source.getRepository(Plan).save({ name });
        const kept = source.createQueryRunner();
        later = done.then(async () => {
          await kept.query("INSERT INTO plans (name) VALUES ('d')");
          await kept.release();
          await source.getRepository(Plan).save({ name: "e" });
        });
      });
      const done: Promise<void> = orm.runMigrations().then(async () => deepEqual(await column(db, NAMES), [..."abc"]));
      await done;
      await later;
      deepEqual(await column(db, NAMES), [..."abcde"]);
    });

    it("leaves concurrent requests out", async (t) => {
      let onSeeded = (): void => {};
      const seeded = new Promise<void>((resolve) => {
        onSeeded = resolve;
      });
      const { db, orm } = await openWith(t, async (source) => {
        await source.getRepository(Plan).save({ name: "undone" });
        onSeeded();
        await sleep(300);
        throw new Error("regretted");
      });
      const plans = orm.getRepository(Plan);
      const requests = seeded.then(() =>
        Promise.all([plans.countBy({ name: "undone" }), plans.save({ name: "kept" })]),
      );
      await rejects(orm.runMigrations(), /regretted/);
      equal((await requests)[0], 0);
      deepEqual(await column(db, NAMES), ["kept"]);
    });
  });

  describe(`the ids of an upsert, with ${name}`, SLOW, () => {
    const email = { type: "text", unique: true };
    const plan = { type: "text", default: "free" };

    for (const [kind, { columns, generated, given }] of Object.entries(KEYS))
      it(`are right or missing for the key ${kind}`, async (t) => {
        // TypeORM reloads the rows only if a column has a default.
        const schemas = [{}, { plan }].map((more, at) => ({ name: `u${at}`, columns: { ...columns, email, ...more } }));
        const orm = await open(t, ...schemas);
        for (const users of schemas.map(({ name }) => orm.getRepository(name))) {
          const rowsOf = (emails: string): Orm[] => [...emails].map((email) => ({ ...given, email }));
          for (const emails of ["ba", "cba", "b"]) {
            const rows = rowsOf(emails);
            const { identifiers, generatedMaps, raw } = await users.upsert(rows, ["email"]);
            const stored = await Promise.all([...emails].map((email) => users.findOneBy({ email })));
            deepEqual(rows, stored);
            deepEqual(
              identifiers,
              stored.map((row) => users.metadata.getEntityIdMap(row)),
            );
            for (const key of generated) equal(generatedMaps[0][key], stored[0][key]);
            equal(typeof raw, "number");
          }
          for (const emails of ["a", "ad"]) {
            const rows = rowsOf(emails);
            const { identifiers } = await users.createQueryBuilder().insert().values(rows).orIgnore().execute();
            deepEqual(identifiers, Array(emails.length).fill(undefined));
            deepEqual(rows, rowsOf(emails));
          }
          const { identifiers } = await users.insert(rowsOf("e").map((row) => ({ ...row, ...ownIdOf(kind) })));
          deepEqual(identifiers, [users.metadata.getEntityIdMap(await users.findOneBy({ email: "e" }))]);
        }
      });

    it("keep their order if the application provides the key", async (t) => {
      const users = (await open(t, { name: "u", columns: { email: { ...email, primary: true }, plan } })).getRepository(
        "u",
      );
      const { identifiers } = await users.upsert([{ email: "b" }, { email: "a", plan: "paid" }], ["email"]);
      deepEqual(identifiers, [{ email: "b" }, { email: "a" }]);
      const { generatedMaps } = await users.createQueryBuilder().insert().values({ email: "a" }).orIgnore().execute();
      deepEqual(generatedMaps, [{ email: "a", plan: "paid" }]);
    });

    it("are right after a common table expression, and next to a JSON column", async (t) => {
      const tags = { type: name === "TypeORM 1" ? "jsonb" : "json", default: "[]" };
      const orm = await open(t, { name: "u", columns: { id: { ...UUID, primary: true }, email, tags } });
      const users = orm.getRepository("u");
      const { id } = await users.save({ email: "a" });
      const insert = users.createQueryBuilder().insert().addCommonTableExpression("SELECT 1", "one");
      const { generatedMaps } = await insert
        .values({ email: "a", tags: ["new"] })
        .orUpdate(["tags"], ["email"])
        .execute();
      deepEqual(generatedMaps, [{ id, tags: ["new"] }]);
    });
  });
}

/** For a plain insert, TypeORM finds neither a `rowid` nor a default key with any SQLite driver. */
function ownIdOf(kind: string): object {
  return { rowid: { id: 99 }, default: { id: "own" } }[kind] ?? {};
}
