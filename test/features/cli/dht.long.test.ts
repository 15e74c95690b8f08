// Exit code 0 is covered by examples.long.test.ts, and against libtorrent by test/system/namespaces/dht.tools.ts.
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Network } from "../../../src/index.ts";
import { freePort } from "../../support/children.ts";
import { loopbackDht } from "../rendezvous/loopback-dht.ts";
import { mosaik } from "./mosaik.ts";

const ENV = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: "a secret of this test only" };

test("`mosaik dht` exits with 1 if no announced node answers, and with 3 if the DHT does not", async (t) => {
  const { bootstrap, dht, close } = await loopbackDht();
  const advertise = `127.0.0.1:${await freePort()}`;
  const options = { secret: ENV.MOSAIK_SECRET, listen: "127.0.0.1:0", advertise, bootstrap, logger: false } as const;
  const network = await Network.create("shop", options);
  t.after(() => network.close().finally(close));
  while (dht.targetCount === 0) await sleep(10, undefined, { signal: t.signal });

  const listed = await mosaik(["dht", "--json"], { ...ENV, MOSAIK_BOOTSTRAP: bootstrap });
  const { version, records } = JSON.parse(listed.stdout);
  const [{ slot, ageMs }] = records;
  deepEqual(records, [{ slot, peer: network.peerId, addresses: [advertise], ageMs, answers: false }]);
  deepEqual([listed.exitCode, version, typeof slot, typeof ageMs], [1, 1, "number", "number"]);

  dht.setAll("silent");
  const silent = await mosaik(["dht", "--at", bootstrap, "--timeout", "200ms"], ENV);
  equal(silent.exitCode, 3);
  match(silent.stderr, /cannot read the DHT: it did not answer within 0\.2 s/);
});
