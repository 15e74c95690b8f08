// The words `mdns` and `dht` in the option `bootstrap`.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { checkBootstrap, isRendezvous } from "../../../src/discovery/index.ts";
import { LIMITS, silentLogger } from "../../../src/env/index.ts";
import { checkNetworkOptions, type NetworkOptions } from "../../../src/network/options.ts";
import { simulate } from "../../support/simulate.ts";

const secret = "a secret that is long enough";
const check = (options: NetworkOptions) => checkNetworkOptions("options", options, silentLogger);
const badOption = (message: RegExp) => ({ code: "bad-option", message });

test("`mdns` and all `dht` words each make one source, in any case and next to addresses", () => {
  const [address, ...searches] = checkBootstrap(["MDNS, a.example:1 dht:r.example:6881", "mdns", "dht"]);
  deepEqual(address, checkBootstrap("a.example:1")[0]);
  deepEqual(searches, [
    { kind: "mdns", text: "mdns", routers: [], hasPublicRouters: false },
    { kind: "dht", text: "dht:r.example:6881 dht", routers: ["r.example:6881"], hasPublicRouters: true },
  ]);
  deepEqual(
    checkBootstrap("dht:10.0.0.1:6881")
      .filter(isRendezvous)
      .map((item) => item.hasPublicRouters),
    [false],
  );
});

test("`dht:7000` and `mdns:7000` are still hosts with those names", () => {
  const items = checkBootstrap("dht:7000 mdns:7000 dht.example:7000");
  deepEqual(items.map(isRendezvous), [false, false, false]);
  deepEqual(check({ bootstrap: "dht:7000" }).bootstrap, ["dht:7000"]);
});

test("a router needs an IPv4 host and a port, and the words count toward the limit", () => {
  for (const word of ["dht:", "dht:router", "dht:router:70000"])
    throws(() => checkBootstrap(word), badOption(/needs `host:port` after `dht:`/));
  throws(() => checkBootstrap("dht:[::1]:6881"), badOption(/needs an IPv4 router/));
  const addresses = Array.from({ length: LIMITS.bootstrapMax }, (_, place) => `host:${place + 1}`);
  equal(checkBootstrap([...addresses.slice(1), "mdns"]).length, LIMITS.bootstrapMax);
  throws(() => checkBootstrap([...addresses, "mdns"]), badOption(/more than 64/));
});

test("a misspelled search is answered with the correct spelling", () => {
  const rows = [
    ["dht://router:6881", /write `dht:router:6881`/],
    ["dht://", /write `dht` for the public routers/],
    ["dht:", /write `dht` for the public routers/],
    ["dht:router", /as in `dht:router:6881`/],
    ["dht:router:0", /port from 1 to 65535/],
    ["MDNS://", /write only `mdns`/],
    ["mdns://shop.local", /write only `mdns`/],
  ] as const;
  for (const [word, advice] of rows) throws(() => checkBootstrap(word), badOption(advice));
});

test("`dht` needs a secret, and `mdns` must listen beyond loopback", () => {
  throws(() => check({ bootstrap: "dht:10.0.0.1:6881" }), badOption(/needs a `secret`/));
  throws(() => check({ bootstrap: "mdns" }), badOption(/only on loopback .*set a `secret`/));
  throws(() => check({ bootstrap: "mdns", secret, listen: "127.0.0.1:0" }), badOption(/; omit `listen`/));
  check({ bootstrap: "mdns", secret });
  check({ bootstrap: "mdns", listen: "0.0.0.0:0", insecure: true });
});

test("`network.update` applies the same checks", () =>
  simulate(
    async (sim) => {
      const { network } = await sim.node("ada");
      await rejects(network.update({ bootstrap: "dht:10.0.0.9:6881" }), badOption(/needs a `secret`/));
    },
    { seeds: 1 },
  ));
