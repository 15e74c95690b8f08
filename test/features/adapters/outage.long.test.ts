import { deepEqual, equal } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import session from "express-session";
import { rateLimitStore, sessionStore } from "../../../src/adapters/index.ts";
import { single } from "./single.ts";

const LIFE_MS = 500;

it("sessions and rate limit windows end during an outage", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-outage-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const start = async () => {
    const node = await single(folder);
    const store = sessionStore(session.Store, node.group, { ttlMs: LIFE_MS });
    const call = (method: string, ...input: unknown[]) => promisify(Reflect.get(store, method)).call(store, ...input);
    const limits = rateLimitStore(node.group, { name: "rate-limit" });
    limits.init({ windowMs: LIFE_MS });
    return { ...node, call, limits };
  };
  {
    await using before = await start();
    await before.call("set", "dated", { cookie: { expires: new Date(Date.now() + LIFE_MS) } });
    await before.call("set", "undated", { cookie: {} });
    await before.limits.increment("ada");
  }
  await sleep(LIFE_MS);
  await using after = await start();
  const { call, limits } = after;
  deepEqual(await Promise.all([call("all"), call("length"), limits.get("ada")]), [{}, 0, undefined]);
  await call("touch", "undated", { cookie: {} });
  equal(await call("get", "undated"), null);
  equal((await limits.increment("ada")).totalHits, 1);
});
