// Commands that join a network find it through a search. The search is a fake, so no packet leaves loopback.
import { deepEqual, rejects } from "node:assert/strict";
import { it } from "node:test";
import { findPeer } from "../../../src/cli/join-network.ts";
import { sourcesOf } from "../../../src/cli/search-nodes.ts";
import { Settings } from "../../../src/cli/settings.ts";
import { realEnv, silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity } from "../../../src/identity/index.ts";
import { Network } from "../../../src/index.ts";
import { NodeSearch } from "../../../src/inspection/index.ts";
import { FakeSearch } from "../inspection/fake-search.ts";

const OPTIONS = { secret: "a secret for the tests of searches", listen: "127.0.0.1:0", logger: silentLogger };

function join(network: Network, fake: FakeSearch, timeoutMs: number): Promise<void> {
  const search = new NodeSearch({ env: realEnv(), bootstrap: "mdns", open: fake.open, timeoutMs: 30_000 });
  return findPeer(
    network,
    { addresses: [], search },
    { timeoutMs, secret: undefined },
    new AbortController().signal,
    false,
  );
}

it("a command joins the node that a search finds, but only under the announced id", async () => {
  await using node = await Network.create("shop", OPTIONS);
  await using command = await Network.create("shop", OPTIONS);
  const [address = ""] = node.status().addresses;
  const fake = new FakeSearch();
  fake.change({ found: [{ id: Identity.fromSeed(hashBytes("gone")).peerId, address }], isSettled: true });
  await rejects(join(command, fake, 300), { exitCode: 3, message: new RegExp(`^no node answered at ${address}: `) });
  deepEqual(node.discovery.peers(), []);

  const joined = join(command, fake, 30_000);
  fake.change({ found: [...fake.found, { id: node.peerId, address }] });
  await joined;
  deepEqual(
    command.discovery.peers().map(({ id }) => id),
    [node.peerId],
  );
});

it("a command says what to check if a search finds nothing", async () => {
  await using command = await Network.create("shop", OPTIONS);
  const fake = new FakeSearch();
  fake.change({ isSettled: true });
  await rejects(join(command, fake, 1), { exitCode: 3, message: /^mdns found no node on the local network: check/ });
});

it("`--at` may mix addresses and searches, and `dht` needs the secret", async () => {
  const at = "mdns,localhost:7000 dht:127.0.0.1:6881";
  const sources = await sourcesOf(new Settings({ at }, { MOSAIK_SECRET: OPTIONS.secret }));
  deepEqual(sources, { addresses: ["localhost:7000"], kinds: ["mdns", "dht"] });
  await rejects(sourcesOf(new Settings({ at }, {})), { exitCode: 2, message: /`dht` needs the network's secret/ });
});
