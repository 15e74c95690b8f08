// libtorrent checks the signatures, sequence numbers and tokens of our writes, and its replies are the ones that the public DHT sends.
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { endOf, kill, linesOf } from "../../support/children.ts";
import { tool } from "../tools/programs.ts";
import { type Host, Namespaces } from "./namespaces.ts";

const SESSIONS = 3;

test("nodes meet through libtorrent's DHT, and `mosaik dht` lists their records", { timeout: 60_000 }, async (t) => {
  const world = new Namespaces();
  t.after(() => world.close());
  const lan = await world.lan("10.39.0");
  const [server, first, second, operator] = [
    await world.host(lan),
    await world.host(lan),
    await world.host(lan),
    await world.host(lan),
  ];
  const args = ["test/system/namespaces/libtorrent-dht.py", server.address, `${SESSIONS}`];
  await once(linesOf(server.spawn(tool("libtorrent").path, args, { stdio: ["pipe", "pipe", "inherit"] })), "line");
  const env = {
    MOSAIK_NETWORK: "shop",
    MOSAIK_SECRET: "a secret of this test only",
    MOSAIK_BOOTSTRAP: `dht:${server.address}:6881`,
  };
  const mosaik = (host: Host, ...words: string[]) => host.spawnProgram("src/cli/index.ts", words, env);
  const list = async () => {
    const { exitCode, stdout } = await endOf(mosaik(operator, "dht", "--json"));
    const records: { addresses: string[]; answers: boolean }[] = JSON.parse(stdout).records;
    return { exitCode, records: records.map(({ addresses, answers }) => `${addresses} ${answers}`).sort() };
  };
  const listOnceThereAre = async (count: number) => {
    for (;;) {
      const listed = await list();
      if (listed.records.length >= count) return listed;
      // libtorrent blocks an address that sends 50 packets within 10 s.
      await sleep(2_000, undefined, { signal: t.signal });
    }
  };
  const startBeacon = async (host: Host) => {
    const beacon = mosaik(host, "beacon", "--listen", `${host.address}:7000`);
    await once(linesOf(beacon), "line");
    return beacon;
  };

  const beacons = [await startBeacon(first)];
  await listOnceThereAre(1);
  beacons.push(await startBeacon(second));
  const both = [first, second].map(({ address }) => `${address}:7000 true`);
  deepEqual(await listOnceThereAre(2), { exitCode: 0, records: both });
  // Only the DHT can have introduced the second node to the first.
  const { stdout } = await endOf(mosaik(operator, "status", "--json", "--at", `${first.address}:7000`));
  equal(JSON.parse(stdout).nodes.length, 2);

  await Promise.all(beacons.map((beacon) => kill(beacon, "SIGTERM")));
  deepEqual(await list(), { exitCode: 1, records: [] });
  match(
    (await endOf(mosaik(operator, "dht", "--json", "--at", `dht:${server.address}:9`))).stdout,
    /no DHT router answers/,
  );
});
