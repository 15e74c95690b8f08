// A transaction that is declared read-only takes no lock, and sees one committed state.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { drizzleOf } from "../../../src/sqlite/index.ts";
import { withShop } from "./group-commit-kit.ts";
import { OPTIMISTIC } from "./kit.ts";
import { AUDIT, ORMS, type Run, totalsOf } from "./single-run-kit.ts";

const ALONE = { members: 1 };
const READ = "SELECT n FROM counter";
const ADD = "UPDATE counter SET n = n + 1";

it("logs nothing, and sees one state while another member writes", () =>
  withShop(async ({ dbs: [db, other] }) => {
    for (const [n, ormOf] of Object.values(ORMS).entries()) {
      await db.query(READ);
      const { position } = db.group;
      const seen = await ormOf(db).readOnly(async (run) => {
        const first = await run(READ);
        equal((await other.query(ADD, [], { timeoutMs: 200 })).position, position + 1);
        await db.group.when.reaches(position + 1);
        return [first, await run(READ)];
      });
      deepEqual(seen, [[{ n }], [{ n }]]);
    }
  }));

it("does not wait for the holder of the lock, or see its writes", () =>
  withShop(async ({ dbs: [db, other] }) => {
    await db.transaction(async (tx) => {
      await tx.query(ADD);
      for (const ormOf of Object.values(ORMS))
        for (const from of [db, other]) deepEqual(await ormOf(from).readOnly((run) => run(READ)), [{ n: 0 }]);
    });
    deepEqual(await totalsOf(db), { counter: 1, audits: 0 });
  }));

it("fails with `SQLITE_BUSY` once it has seen a change, and runs again only if it is optimistic", () =>
  withShop(async ({ dbs: [db] }) => {
    for (const ormOf of Object.values(ORMS)) {
      let runs = 0;
      const report = async (run: Run): Promise<void> => {
        await run(READ);
        if (++runs <= 2) await db.query(ADD);
        await run(READ);
      };
      const busy = { details: { reason: "conflict", sqliteCode: "SQLITE_BUSY" }, message: /read-only/ };
      await rejects(ormOf(db).readOnly(report), busy);
      equal(runs, 1);
      await ormOf(db, OPTIMISTIC).readOnly(report);
      equal(runs, 3);
    }
  }, ALONE));

it("rejects writes", () =>
  withShop(async ({ dbs: [db] }) => {
    const isReadOnlyError = (error: Error): boolean => /readonly database/.test(`${error} ${error.cause}`);
    for (const ormOf of Object.values(ORMS))
      for (const options of [undefined, OPTIMISTIC])
        await rejects(
          ormOf(db, options).readOnly((run) => run(AUDIT)),
          isReadOnlyError,
        );
    deepEqual(await totalsOf(db), { counter: 0, audits: 0 });
  }, ALONE));

it("can be nested only in another read-only transaction, and needs a valid option", () =>
  withShop(async ({ dbs: [db] }) => {
    const nest = (readOnly: boolean) =>
      db.transaction((tx) => tx.transaction(async () => 1, { readOnly: true }), { readOnly });
    equal(await nest(true), 1);
    await rejects(nest(false), { code: "bad-option", message: /outermost/ });
    await rejects(nest("yes" as never), { code: "bad-option", message: /readOnly/ });
    const misspelled = () => drizzleOf(drizzle, db).transaction(async () => {}, { accessMode: "readonly" as never });
    throws(misspelled, { code: "bad-option", message: /accessMode/ });
  }, ALONE));
