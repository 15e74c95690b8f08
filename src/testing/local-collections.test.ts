import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, defineMap } from "../collections/index.ts";
import { localCollections } from "./index.ts";
import { START_MS } from "./local-machine.ts";

test("collections in a unit test", async () => {
  const shop = localCollections();
  const stock = shop.collection(defineMap<string, number>("stock"));
  const sessions = shop.collection(defineMap<string, { user: string }>("sessions"));
  await stock.set("tea", 3);
  const { result, position } = await shop.transaction((on) => {
    on(stock).set("tea", (stock.get("tea") ?? 0) - 1);
    on(sessions).set("s", { user: "ada" }, { ttlMs: 60_000 });
    return stock.get("tea");
  });
  deepEqual([result, position, shop.position, stock.get("tea")], [2, 2, 2, 2]);
  await shop.advance(59_999);
  equal(sessions.entry("s")?.expiresInMs, 1);
  await shop.advance(2);
  equal(sessions.has("s"), false);
  await shop.when.matches(() => stock.size === 1);
  await shop.close();
});

test("an entry of local collections ends at its `expiresAt`", async () => {
  const shop = localCollections();
  const tokens = shop.collection(defineMap<string, number>("tokens"));
  await tokens.set("a", 1, { expiresAt: START_MS + 1_000 });
  await shop.advance(999);
  equal(tokens.has("a"), true);
  await shop.advance(1);
  equal(tokens.has("a"), false);
  await shop.close();
});

test("local collections have the type and the waits of a real group", async () => {
  const group: CollectionGroup = localCollections();
  await group.when.online();
  const reached = group.when.reaches(1).then(() => group.position);
  await group.sync();
  await group.collection(defineMap<string, number>("stock")).set("tea", 3);
  equal(await reached, 1);
  deepEqual([group.state, group.isLeader, await group.when.leaderElected()], ["online", true, group.members[0]?.id]);
  await rejects(group.when.reaches(undefined as never), { code: "bad-option" });
  await rejects(group.sync({ signal: AbortSignal.abort(new Error("enough")) }), /enough/);
  await rejects(group.transferLeadership(), /needs a network/);
  const offline = group.when.offline();
  await group.leave();
  deepEqual([await group.closed, group.state], [undefined, "closed"]);
  for (const call of [offline, group.sync(), group.when.online()]) await rejects(call, { code: "closed" });
});

test("`whileLeader` with `onError` tries again as local time advances", async () => {
  const group = localCollections();
  const errors: unknown[] = [];
  const leading = group.whileLeader(() => Promise.reject("boom"), { onError: (error) => errors.push(error) });
  await new Promise(setImmediate);
  deepEqual(errors, ["boom"]);
  await group.advance(3_500);
  equal(errors.length, 3);
  await group.close();
  await leading;
});

test("`whileLeader` runs until local collections close", async () => {
  const group = localCollections();
  const signals: AbortSignal[] = [];
  const leading = group.whileLeader(({ signal }) => void signals.push(signal));
  await rejects(
    group.whileLeader(() => Promise.reject(new Error("boom"))),
    /boom/,
  );
  equal(signals[0]?.aborted, false);
  await group[Symbol.asyncDispose]();
  await leading;
  deepEqual(
    signals.map(({ aborted }) => aborted),
    [true],
  );
});

test("`startMs` sets the clock that `expiresAt` is compared with", async () => {
  const startMs = Date.UTC(2040, 0);
  const shop = localCollections({ startMs });
  const tokens = shop.collection(defineMap<string, string>("tokens"));
  await tokens.set("token", "ada", { expiresAt: startMs + 60_000 });
  await shop.advance(59_000);
  equal(tokens.get("token"), "ada");
  await shop.advance(2_000);
  equal(tokens.get("token"), undefined);
  await shop.close();
});
