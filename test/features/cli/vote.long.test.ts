import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { defineMap, Network } from "../../../src/index.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const secret = "a secret of this test only";
const Orders = defineMap<string, string>("orders");

it("`status` warns about two voters, and with `vote` either replica can stop", { timeout: 120_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-vote-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const common = { secret, listen: "127.0.0.1:0", logger: false } as const;
  await using ada = await Network.create("shop", { ...common, dataDir: join(folder, "ada") });
  const bootstrap = ada.status().addresses.join();
  await using bob = await Network.create("shop", { ...common, bootstrap, dataDir: join(folder, "bob") });
  const replicas = [ada, bob].map((network) => {
    network.collections.join("web", { expect: 2 });
    return { network, shop: network.collections.join("shop", { expect: 2 }) };
  });
  await Promise.all([ada.when.ready(), bob.when.ready()]);
  const env = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: bootstrap, MOSAIK_SECRET: secret };
  const before = await mosaik(["status"], env);
  equal(before.exitCode, 0);
  match(before.stdout, /^shop: healthy.*· group `shop` has only two voters, so writes stop if either one fails/s);

  const voter = startMosaik(["vote", "shop", "web", "--data-dir", join(folder, "voter")], {
    env: { ...env, MOSAIK_ZONE: "witness" },
  });
  const exit = once(voter, "exit");
  t.after(() => voter.kill("SIGKILL"));
  const hasThreeVoters = (network: Network): boolean => network.status().groups.every(({ voters }) => voters === 3);
  while (![ada, bob].every(hasThreeVoters)) await sleep(50, undefined, { signal: t.signal });
  const { verdict, notes, nodes } = JSON.parse((await mosaik(["status", "--json"], env)).stdout);
  deepEqual([verdict, notes], ["well", []]);
  deepEqual(
    nodes.flatMap(({ zone = [] }) => zone),
    ["witness"],
  );
  equal(readdirSync(join(folder, "voter", "groups")).length, 2);

  // On disk a stopped member keeps its vote, so the survivor needs the third voter for a quorum.
  const [leader, survivor] = replicas.toSorted((a, b) => Number(b.shop.isLeader) - Number(a.shop.isLeader));
  await leader?.network.close();
  await survivor?.shop.collection(Orders).set("1", "paid");
  equal(survivor?.shop.isLeader, true);
  voter.kill("SIGTERM");
  deepEqual(await exit, [0, null]);
});
