import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { VirtualWorld } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { PeerDialer } from "./peer-dialer.ts";
import { DialError, type PeerAddress } from "./types.ts";

const PEER = UniqueId.from("peer") as PeerId;
const [PUBLISHED, ADVERTISED] = ["203.0.113.9:7000", "172.17.0.2:7000"];

test("a failed trial connection keeps the address at which the peer answered last", async () => {
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    let isUp = true;
    const { signal } = new AbortController();
    const transport = {
      localAddresses: [],
      resolve: async (address: string) => [address],
      async dial({ addresses }: PeerAddress) {
        if (isUp && addresses.includes(PUBLISHED)) return { destroy() {} };
        throw new DialError("unreachable", "connection refused");
      },
    };
    const dialer = new PeerDialer({
      env: world.env("node"),
      transport,
      handshakes: { run: (_: unknown, work: (signal: AbortSignal) => unknown) => work(signal) },
      limiter: { run: (_: unknown, work: (onAnswer: () => void) => unknown) => work(() => {}) },
      routes: { onReached() {}, reachedAt: () => [] },
      onBug: (cause: unknown) => world.fail(cause),
    } as never);
    const answers = (address: string) => dialer.probeDirectly(PEER, [address], "mosaik/chat/1");
    const before = await answers(PUBLISHED);
    isUp = false;
    const during = await answers(ADVERTISED);
    isUp = true;
    deepEqual([before, during, await answers(ADVERTISED)], [true, false, true]);
  });
});
