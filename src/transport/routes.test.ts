import { equal } from "node:assert/strict";
import { test } from "node:test";
import { VirtualWorld } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import { Routes } from "./routes.ts";
import { DialError } from "./types.ts";

const PEER = UniqueId.from("peer") as PeerId;
const RELAY = UniqueId.from("relay") as PeerId;
const PRIVATE = "192.168.1.2:7000";

const incoming = (remoteAddress: string, relay?: PeerId): Link =>
  ({ remoteId: PEER, remoteAddress, relay, isInitiator: false }) as Link;

/**
 * What happens after this node has reached the peer at its private address, and whether another node there then proves
 * the peer's exit.
 */
const CASES: readonly [what: string, provesExit: boolean, act: (routes: Routes, own: string[]) => void][] = [
  ["nothing has changed", true, () => {}],
  ["the peer has connected from that host", true, (routes) => routes.onLink(incoming("192.168.1.2:50000"))],
  ["this node has gained an address", true, (_, own) => own.push("172.17.0.1:7000")],
  ["the peer has connected from elsewhere", false, (routes) => routes.onLink(incoming("203.0.113.9:50000"))],
  ["the peer has connected through a relay", false, (routes) => routes.onLink(incoming("relay", RELAY))],
  ["this node has lost an address", false, (_, own) => own.splice(0, 1, "192.168.1.77:7000")],
];

for (const [what, provesExit, act] of CASES) {
  test(`another node at a peer's address ${provesExit ? "proves" : "does not prove"} its exit if ${what}`, async () => {
    const world = new VirtualWorld({ seed: 1 });
    const own = ["192.168.1.3:7000"];
    await world.run(async () => {
      const routes = new Routes({
        env: world.env("node"),
        ownAddresses: () => [...own],
        movableLinks: () => [],
        watchedLinks: () => [],
        answersDirectly: async () => false,
        onDirect: () => {},
        isSilent: () => false,
      });
      const request = () => Promise.reject(new DialError("unreachable", "no relay"));
      routes.source = { hasRelays: true, addressesOf: () => [PRIVATE], relaysOf: () => [], request };
      routes.onReached(PEER, PRIVATE);
      act(routes, own);
      const dialed = routes.dial(PEER, new AbortController().signal, {
        isEssential: true,
        relayed: request,
        async direct(_signal, _onProgress, onTry) {
          onTry(PRIVATE);
          throw new DialError("wrong-peer", "another node answered");
        },
      });
      equal(await dialed.catch((error: DialError) => error.failure), provesExit ? "wrong-peer" : "unreachable");
      routes.close();
    });
  });
}
