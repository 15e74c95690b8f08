import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { incarnation, peer, statusOf } from "../../../test/support/groups/kit.ts";
import type { PeerDirectory } from "../../discovery/index.ts";
import { VirtualWorld } from "../../env/index.ts";
import { hash, type PeerId } from "../../identity/index.ts";
import type { MemberConnection } from "./member-connection.ts";
import { ObserverPeers } from "./observer-peers.ts";

const GROUP = hash("group");
const SOURCE = peer("source");

/** An observer that follows `leader`, the only one that it knows. */
class Bench {
  readonly world = new VirtualWorld({ seed: 1 });
  readonly env = this.world.env("ada");
  readonly leader = peer("leader");
  isLed = false;
  connections: readonly MemberConnection[] = [];
  readonly observerPeers = new ObserverPeers({
    env: this.env,
    selfId: peer("ada"),
    group: GROUP,
    directory: {
      inGroup: (id: string) => (id === GROUP ? [{ id: this.leader }] : []),
      get: (id: PeerId) => (id === SOURCE ? { groups: [] } : undefined),
    } as unknown as PeerDirectory,
    status: () =>
      statusOf({
        incarnation: incarnation("one"),
        role: "non-voter",
        canVote: false,
        distance: 2,
        leader: this.isLed ? this.leader : undefined,
      }),
    connections: () => this.connections,
    trying: () => new Set<PeerId>(),
  });

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.env.after(ms, resolve));
  }
}

describe("an observer", () => {
  it("redials the source of an interrupted copy, with a back-off", async () => {
    const bench = new Bench();
    const { observerPeers, world } = bench;
    await world.run(async () => {
      bench.isLed = true;
      equal(observerPeers.next(), undefined);
      observerPeers.source = SOURCE;
      equal(observerPeers.next(), SOURCE);
      observerPeers.onFailed(SOURCE, false);
      equal(observerPeers.next(), undefined);
      await bench.sleep(1_000);
      equal(observerPeers.next(), SOURCE);
    });
  });

  it("connects temporarily to a leader that had no observer slot for it, and waits for seconds if that is rejected", async () => {
    const bench = new Bench();
    const { observerPeers, leader, world } = bench;
    await world.run(async () => {
      equal(observerPeers.next(), leader);
      observerPeers.onFailed(leader, true);
      equal(observerPeers.next(), undefined);

      bench.isLed = true;
      observerPeers.visit(leader);
      equal(observerPeers.next(), leader);
      for (let refusals = 0; refusals < 20; refusals++) {
        observerPeers.onFailed(leader, true);
        observerPeers.visit(leader);
        equal(observerPeers.next(), undefined);
        await bench.sleep(5_000);
        observerPeers.visit(leader);
        equal(observerPeers.next(), leader);
      }
    });
  });

  it("does not ask a full leader for a regular slot again, even after a temporary connection", async () => {
    const bench = new Bench();
    const { observerPeers, leader, world } = bench;
    await world.run(async () => {
      bench.isLed = true;
      observerPeers.visit(leader);
      equal(observerPeers.next(), leader);
      observerPeers.onConnected(leader);
      await bench.sleep(20_000);
      bench.isLed = false;
      equal(observerPeers.next(), leader);
      observerPeers.onFailed(leader, true);
      await bench.sleep(25_000);
      equal(observerPeers.next(), undefined);
    });
  });

  it("dials outgoing connections, however many incoming ones lead nowhere", () => {
    const bench = new Bench();
    bench.connections = Array.from({ length: 8 }, (_, i) => {
      const connection = { peer: peer(`founder ${i}`), link: { isInitiator: false }, status: statusOf({}), sinceUs: 0 };
      return connection as unknown as MemberConnection;
    });
    equal(bench.observerPeers.next(), bench.leader);
  });
});
