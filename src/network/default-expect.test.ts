import { equal, rejects, throws } from "node:assert/strict";
import cluster from "node:cluster";
import { test } from "node:test";
import { silentLogger } from "../env/index.ts";
import type { Variables } from "../settings/index.ts";
import { optionsFromEnv } from "./from-env.ts";
import { Network } from "./network.ts";
import { checkNetworkOptions, type NetworkOptions } from "./options.ts";

async function expectFor(variables: Variables, overrides: NetworkOptions = {}) {
  const { options, defaultExpectOf } = await optionsFromEnv(overrides, variables);
  const checked = checkNetworkOptions("shop", options, silentLogger);
  return () => defaultExpectOf(checked)?.(checked.formation);
}

test("`expect` defaults to MOSAIK_EXPECT", async () => {
  equal((await expectFor({ MOSAIK_EXPECT: '"3"\r', NODE_ENV: "production" }))(), 3);
  for (const MOSAIK_EXPECT of ["three", "0", "6", "1.5"])
    throws(await expectFor({ MOSAIK_EXPECT }), /MOSAIK_EXPECT must be/);
});

test("a worker of `node:cluster` has no default, because each would form its own group", async (t) => {
  Reflect.set(cluster, "isWorker", true);
  t.after(() => Reflect.set(cluster, "isWorker", false));
  throws(await expectFor({}), /MOSAIK_WORKERS/);
});

test("without it, only a node that runs alone in development defaults to 1", async () => {
  equal((await expectFor({ MOSAIK_EXPECT: "", MOSAIK_LISTEN: "127.0.0.1:7000", MOSAIK_DATA_DIR: "data" }))(), 1);
  const clusters: readonly (readonly [Variables, NetworkOptions, RegExp])[] = [
    [{ NODE_ENV: "production" }, {}, /NODE_ENV/],
    [{ MOSAIK_SECRET: "0123456789abcdef", MOSAIK_LISTEN: "127.0.0.1:0" }, {}, /a secret/],
    [{ MOSAIK_BOOTSTRAP: "127.0.0.1:7000" }, {}, /`bootstrap`/],
    [{}, { bootstrap: () => [] }, /`bootstrap`/],
    [{ MOSAIK_WORKERS: "2", MOSAIK_LISTEN: "127.0.0.1:7100" }, {}, /`workers`/],
    [{ MOSAIK_FORMATION: "web-0" }, {}, /`formation`/],
    [{}, { advertise: "a.example:7000" }, /`advertise`/],
    [{ MOSAIK_LISTEN: "0.0.0.0:7000" }, { insecure: true }, /other hosts/],
  ];
  for (const [variables, overrides, message] of clusters)
    throws(await expectFor(variables, overrides), { code: "bad-option", details: { option: "expect" }, message });
});

test("a node's `expect` is the default of its groups, and a group's own takes precedence", async () => {
  for (const start of [Network.create, Network.fromEnv]) {
    await using alone = await start("shop", { expect: 1, formation: "allowed", logger: false });
    await alone.collections.join("web").when.online();
    await using oneOfThree = await start("shop", { expect: 3, logger: false });
    const waiting = oneOfThree.collections.join("web");
    await oneOfThree.collections.join("local", { expect: 1 }).when.online();
    equal(waiting.leader, undefined);
    await rejects(start("shop", { expect: 0 }), { code: "bad-option", details: { option: "expect" } });
  }
});
