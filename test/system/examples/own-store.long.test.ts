import { equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { databaseStorage, logStorage } from "mosaik/stores";
import { STORAGE_CONFORMANCE } from "mosaik/testing";
import { sqliteLog } from "../../../examples/own-store/sqlite-log.ts";
import { Children, freePorts, linesOf, spawnProgram } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { DATABASES, hasSqlite } from "./own-databases.ts";

const root = mkdtempSync(join(tmpdir(), "mosaik-own-store-"));
const running = new Children();
after(async () => {
  await running.killAll();
  rmSync(root, { recursive: true, force: true });
});

describe(`a group's store in a database${hasSqlite ? "" : ", without SQLite, which this Node lacks"}`, () => {
  for (const [database, open] of DATABASES) {
    describe(database, () => {
      for (const [i, { name, run }] of STORAGE_CONFORMANCE.entries()) {
        it(name, () => run(databaseStorage(open(join(root, `${database}-${i}`)))));
      }
    });
  }
});

describe("sqlite-log.ts", () => {
  it("is the log store that the guide prints", () => {
    const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
    ok(read("docs/guides/own-store.md").includes(read("examples/own-store/sqlite-log.ts")));
  });
  for (const [i, { name, run }] of (hasSqlite ? STORAGE_CONFORMANCE : []).entries()) {
    it(name, async (t) => {
      const { DatabaseSync } = await import("node:sqlite");
      const db = new DatabaseSync(join(root, `log-${i}.db`));
      t.after(() => db.close());
      await run(logStorage((group) => sqliteLog(db, group), { directory: join(root, `log-${i}`) }));
    });
  }
});

/** Starts all members. Resolves with the values that they printed until `isEnough`, and all of them killed. */
async function runUntil(ports: readonly number[], isEnough: (values: readonly number[]) => boolean): Promise<number[]> {
  const values: number[] = [];
  const children = ports.map((port, i) => {
    const others = ports.filter((other) => other !== port).map(String);
    const args = [join(root, `member-${i}`), `${port}`, ...others];
    return running.add(spawnProgram("examples/own-store/counter.ts", args));
  });
  const ends = children.map((child) => once(child, "close"));
  const lines = children.map(async (child) => {
    for await (const line of linesOf(child)) {
      values.push(Number(line));
      if (isEnough(values)) for (const one of children) one.kill("SIGKILL");
    }
  });
  await Promise.all([...lines, ...ends]);
  return values;
}

describe("counter.ts, with its group in LMDB", () => {
  it("has each acknowledged command after all its members were killed", async () => {
    const ports = await freePorts(3);
    const before = await runUntil(ports, (values) => values.length >= 20);
    const next = await runUntil(ports, (values) => values.length >= 3);
    equal(new Set([...before, ...next]).size, before.length + next.length);
    ok(Math.min(...next) > Math.max(...before), `${next} after ${before}`);
  });
});
