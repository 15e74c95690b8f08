import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { connect } from "../../../src/client/index.ts";
import { defineLocks, defineMap } from "../../../src/index.ts";
import { Children, kill } from "../../support/children.ts";
import { serveThree, TOKEN } from "./serve-kit.ts";

it("no call fails and no lock is lost while two of three servers stop on SIGTERM", { timeout: 120_000 }, async (t) => {
  const children = new Children();
  t.after(() => children.killAll());
  const servers = await serveThree(children, ["map:counts", "locks:owners"]);
  const urls = servers.map(({ url }) => url);
  // Each client starts at a random server.
  const writers = await Promise.all(
    Array.from({ length: 12 }, async (_, key) => {
      const client = connect(urls, { token: TOKEN });
      return { client, key, lease: await client.collection(defineLocks<number>("owners")).acquire(key) };
    }),
  );
  let isOver = false;
  const writing = writers.map(async ({ client, key, lease }) => {
    await using own = client;
    const counts = own.collection(defineMap<number, number>("counts"));
    for (let count = 1; !isOver; count++) {
      await counts.increment(key, 1, { lease });
      equal(await counts.get(key), count);
    }
  });
  const stopTwo = async (): Promise<void> => {
    for (const { child } of servers.slice(1)) await kill(child, "SIGTERM");
    isOver = true;
  };
  await Promise.all([...writing, stopTwo()]);
  deepEqual(
    servers.map(({ child }) => child.exitCode),
    [null, 0, 0],
  );
});
