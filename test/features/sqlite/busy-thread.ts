/** Keeps a simulated member's thread busy, although SQL takes no virtual time. */
import { deepEqual } from "node:assert/strict";
import type { Sim } from "../../../src/sim/index.ts";
import { Engine } from "../../../src/sqlite/file/engine.ts";
import type { EngineRequest } from "../../../src/sqlite/file/messages.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { column } from "./kit.ts";
import { replacing } from "./member-kit.ts";

export const ORDERS = "CREATE TABLE orders (id INTEGER PRIMARY KEY, item)";
export const REPORT = "SELECT 'report'";

export async function writeWithLock(db: Database, item: string): Promise<void> {
  await using connection = db.connect();
  await connection.exec(`BEGIN; INSERT INTO orders (item) VALUES ('${item}'); COMMIT`);
}

/** Makes each `REPORT` block its engine for this long while `run` runs. */
export function withSlowReports(sim: Sim, reportMs: number, run: () => Promise<void>): Promise<void> {
  const held = new Map<Engine, EngineRequest[]>();
  const isReport = (request: EngineRequest) => request.type === "call" && Object(request.args[0]).sql === REPORT;
  const delay = (push: Engine["push"]): Engine["push"] =>
    function (this: Engine, requests) {
      if (held.has(this)) return void held.get(this)?.push(...requests);
      if (!requests.some(isReport)) return push.call(this, requests);
      const waiting = [...requests];
      held.set(this, waiting);
      void sim.sleep(reportMs).then(() => {
        held.delete(this);
        push.call(this, waiting);
      });
    };
  return replacing(Engine.prototype, "push", delay, run);
}

/** Checks that `other` keeps writing when the tickets of `busy` become first during a report, and that those keep their order. */
export function checkYielding(sim: Sim, busy: Database, other: Database): Promise<void> {
  return withSlowReports(sim, 3_000, async () => {
    const holder = other.connect();
    await holder.query("BEGIN");
    const items = [..."abcdef"];
    const waiting = items.map((item) => writeWithLock(busy, item));
    await sim.sleep(100);
    const report = busy.query(REPORT);
    await sim.sleep(50);
    await holder.query("COMMIT");
    await other.query("INSERT INTO orders (item) VALUES ('plain')");
    await writeWithLock(other, "locked");
    await Promise.all([report, ...waiting]);
    deepEqual(await column(busy, "SELECT item FROM orders ORDER BY id"), ["plain", "locked", ...items]);
  });
}
