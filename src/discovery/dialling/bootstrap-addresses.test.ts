import { equal, fail, ok } from "node:assert/strict";
import { test } from "node:test";
import { idOf } from "../../../test/features/discovery/fixtures.ts";
import { Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import { checkBootstrap } from "../options/options.ts";
import { BootstrapAddresses } from "./bootstrap-addresses.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const SEEDS = 20;

interface BenchOptions {
  /** The address behind the one bootstrap name. */
  readonly host?: string;
  /** The peer that answers there, and whether its entry has this address. Default: no peer answers. */
  readonly owner?: { readonly id: PeerId; readonly tells: boolean };
}

/**
 * A node with neighbours and one bootstrap address, which is a load balancer. Each look begins with a lookup of its
 * name.
 */
class Bench {
  readonly #scope: Scope;
  readonly nowMs: () => number;
  /** The times of the looks. */
  readonly looksMs: number[] = [];
  dials = 0;
  peers: number;

  constructor(world: VirtualWorld, peers: number, { host = "10.0.0.1:1", owner }: BenchOptions = {}) {
    const env = world.env("node");
    const scope = new Scope(env, (cause) => world.fail(cause));
    this.#scope = scope;
    this.nowMs = () => Math.floor(env.clock.monotonicMs());
    this.peers = peers;
    new BootstrapAddresses({
      env,
      scope,
      logger: silentLogger,
      problems: { begin: () => {}, end: () => {} },
      nowMs: this.nowMs,
      bootstrap: checkBootstrap("balancer:1"),
      openRendezvous: () => fail("no search is configured"),
      resolve: () => {
        this.looksMs.push(this.nowMs());
        return Promise.resolve([host]);
      },
      dial: () => {
        this.dials++;
        return owner === undefined ? new Promise(() => {}) : Promise.resolve({ remoteId: owner.id } as Link);
      },
      adopt: () => {},
      isLinked: () => true,
      isKnown: () => true,
      hasEntry: () => true,
      entryOf: () => undefined,
      peersByAddress: () => new Map(owner?.tells === true ? [[host, owner.id]] : []),
      hasNeighbours: () => true,
      peerCount: () => this.peers,
    }).start();
  }

  sleep(delayMs: number): Promise<void> {
    return this.#scope.sleep(delayMs);
  }

  close(): Promise<void> {
    return this.#scope.close();
  }
}

async function underSeeds(peers: number, body: (bench: Bench) => Promise<void>): Promise<void> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const world = new VirtualWorld({ seed, virtualMsMax: 24 * HOUR_MS });
    await world.run(async () => {
      const bench = new Bench(world, peers);
      await body(bench);
      // Dials to it never end.
      void bench.close();
    });
  }
}

for (const peers of [10, 300, 10_000]) {
  test(`a node among ${peers} peers looks at its bootstrap addresses every 10 minutes or more often`, () =>
    underSeeds(peers, async (bench) => {
      await bench.sleep(6 * HOUR_MS);
      const { looksMs } = bench;
      const gapsMs = [...looksMs, bench.nowMs()].map((atMs, index) => atMs - (looksMs[index - 1] ?? 0));
      ok(Math.max(...gapsMs) <= 10 * MINUTE_MS, `${Math.max(...gapsMs) / MINUTE_MS} minutes without a look`);
    }));
}

test("once a network has shrunk its nodes look as often as those of a small one", () =>
  underSeeds(300, async (bench) => {
    await bench.sleep(2 * HOUR_MS);
    bench.peers = 2;
    const before = bench.looksMs.length;
    await bench.sleep(1.5 * MINUTE_MS);
    ok(bench.looksMs.length > before, "no look in 90 seconds");
  }));

for (const host of ["10.0.0.1:1", "127.0.0.1:1"]) {
  for (const tells of [true, false]) {
    test(`${host} is ${tells ? "not " : ""}dialled again if the peer there ${tells ? "advertises" : "does not advertise"} it`, async () => {
      const world = new VirtualWorld({ seed: 1 });
      await world.run(async () => {
        const bench = new Bench(world, 2, { host, owner: { id: idOf(1), tells } });
        await bench.sleep(5 * MINUTE_MS);
        equal(bench.dials > 1, !tells, `${bench.dials} dials`);
        await bench.close();
      });
    });
  }
}
