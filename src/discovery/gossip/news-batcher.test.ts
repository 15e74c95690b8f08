import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { idOf, signedOf } from "../../../test/features/discovery/fixtures.ts";
import { Scope, VirtualWorld } from "../../env/index.ts";
import type { Link, LinkHandlers } from "../../wire/index.ts";
import { LinkTable } from "./link-table.ts";

const SELF = 0;
/** By this time an announcement has reached all neighbours. */
const BETWEEN_MS = 45_000;

/** The links of one node to each of these peers. */
class Bench {
  readonly #scope: Scope;
  readonly #table: LinkTable;
  readonly #handlers = new Map<number, LinkHandlers>();
  /** The number of frames that were sent, by peer. */
  readonly frames = new Map<number, number>();
  /** Peers that do not read, so that each frame fills their link. */
  readonly blocked: Set<number>;

  constructor(world: VirtualWorld, peers: readonly number[], blocked: readonly number[]) {
    const env = world.env("node");
    this.#scope = new Scope(env, (cause) => world.fail(cause));
    this.blocked = new Set(blocked);
    this.#table = new LinkTable({
      selfId: idOf(SELF),
      scope: this.#scope,
      nowMs: () => Math.floor(env.clock.monotonicMs()),
      owner: {
        newsOf: () => ({ type: "entry", ageMs: 0, signed: signedOf(SELF) }),
        onUp: () => {},
        onDown: () => {},
        onFrame: () => {},
        onViolation: () => {},
      },
    });
    for (const peer of peers) this.#table.adopt(this.#link(peer));
  }

  async announce(times: number): Promise<void> {
    for (let time = 0; time < times; time += 1) {
      this.#table.news.spread(idOf(SELF), undefined, true);
      await this.#scope.sleep(BETWEEN_MS);
    }
  }

  /** Makes a peer read again. */
  drain(peer: number): void {
    this.blocked.delete(peer);
    this.#handlers.get(peer)?.onDrain?.();
  }

  close(): Promise<void> {
    return this.#scope.close();
  }

  #link(peer: number): Link {
    const link: Partial<Link> = {
      remoteId: idOf(peer),
      isOpen: true,
      isInitiator: true,
      start: (handlers) => void this.#handlers.set(peer, handlers),
      send: () => {
        this.frames.set(peer, (this.frames.get(peer) ?? 0) + 1);
        return !this.blocked.has(peer);
      },
    };
    return link as Link;
  }
}

for (const [peers, blocked] of [
  [[1, 2, 3], [1]],
  [
    [1, 2, 3, 4, 5, 6],
    [2, 5],
  ],
] as const) {
  test(`announcements reach all others if ${blocked.length} of ${peers.length} neighbours do not read`, async () => {
    const world = new VirtualWorld({ seed: 1 });
    await world.run(async () => {
      const bench = new Bench(world, peers, blocked);
      await bench.announce(5);
      const expected = peers.map((peer) => [peer, blocked.some((other) => other === peer) ? 1 : 5]);
      deepEqual(
        peers.map((peer) => [peer, bench.frames.get(peer)]),
        expected,
      );
      // Once the peer reads again, it gets the news that waited.
      bench.drain(blocked[0]);
      deepEqual(bench.frames.get(blocked[0]), 2);
      await bench.close();
    });
  });
}
