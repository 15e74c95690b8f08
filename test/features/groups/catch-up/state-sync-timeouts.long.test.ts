import { deepEqual, equal, match } from "node:assert/strict";
import { scenario } from "../../../support/groups/nodes.ts";
import {
  countsOf,
  fallBehind,
  fallsBack,
  never,
  type Sync,
  session,
  triesAnother,
  warningsOf,
  withMissing,
} from "../state-sync-kit.ts";

scenario("a member whose session stalls fetches the snapshot", (nodes) =>
  fallsBack(nodes, { session: never }, /neither finished nor made a request for 30000 ms/),
);

scenario("a member whose session never stops asking fetches the snapshot", (nodes) => {
  const endless: Sync["session"] = async (_, { ask, signal }) => {
    for (; !signal.aborted; await nodes.sleep(20_000)) await ask("ping");
  };
  return fallsBack(nodes, { session: endless }, /took more than 300000 ms/);
});

scenario("a provider that never replies is replaced by another", (nodes) =>
  triesAnother(nodes, withMissing(never), /did not reply within 30000 ms/),
);

scenario("after a faulty session, the next snapshot is fetched without trying a sync", async (nodes) => {
  const { caughtUp, writer } = await fallBehind(nodes, { session: () => Promise.reject(new Error("oops")) });
  await caughtUp();
  // The provider learns from the next status that the copy is complete.
  await nodes.sleep(2_000);
  nodes.cut(["lag"], ["p0"]);
  // The connection times out, and the provider stops keeping the log after the first snapshot.
  await nodes.sleep(11_000);
  for (let i = 0; i < 24; i++) await writer.execute([i, `late ${i}`]);
  nodes.heal();
  const { fetched, syncsFailed } = await caughtUp(20_000);
  deepEqual({ fetched, syncsFailed }, { fetched: 2, syncsFailed: 1 });
});

scenario("a member that loses its provider aborts the session, and starts a new one elsewhere", async (nodes) => {
  const signals: AbortSignal[] = [];
  const { caughtUp } = await fallBehind(nodes, {
    providers: [{}, {}, {}],
    rowBytes: 8,
    session: async (table, sync) => {
      if (signals.push(sync.signal) > 1) return session(table, sync);
      // The next session must start from a new copy, because it would not notice this change.
      table.rows[0] = `${table.rows[0]}!`;
      await nodes.sleep(100);
      nodes.cut(
        ["lag"],
        ["p0", "p1", "p2"].filter((name) => countsOf(nodes, name)["syncSessions"] === 1),
      );
      await never();
    },
  });
  equal((await caughtUp(15_000))["synced"], 1);
  deepEqual([signals.length, signals[0]?.aborted], [2, true]);
  match(warningsOf(nodes, "lag").join(), /the provider disconnected/);
});

scenario("a session ends when the member gets the entries from another member's log", async (nodes) => {
  let signal: AbortSignal | undefined;
  const { caughtUp } = await fallBehind(nodes, {
    providers: [{}, {}],
    keepsLog: "p1",
    beforeRestart: () => nodes.cut(["lag"], ["p1"]),
    session: async (_, sync) => {
      signal = sync.signal;
      nodes.heal();
      await never();
    },
  });
  const { synced, syncsFailed, fetched } = await caughtUp(20_000);
  await nodes.sleep(1_000);
  deepEqual([synced, syncsFailed, fetched, signal?.aborted], [0, 0, 0, true]);
  equal(countsOf(nodes, "p0")["syncSessions"], 0);
});
