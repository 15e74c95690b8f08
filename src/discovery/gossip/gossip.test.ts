import assert from "node:assert/strict";
import { test } from "node:test";
import { departureOf, identityOf, idOf, NETWORK, signedAt } from "../../../test/features/discovery/fixtures.ts";
import { Catalog, type Now } from "../catalog/catalog.ts";
import { LocalEntry } from "../catalog/local-entry.ts";
import type { Departure, SignedEntry } from "../catalog/types.ts";
import { newCounters } from "./counters.ts";
import { Gossip } from "./gossip.ts";

const EXPIRE_MS = 300_000;
const NEIGHBOUR = idOf(1);
const at = (monotonicMs: number): Now => ({ monotonicMs, wallMs: 1_000_000 + monotonicMs });

/** The gossip of one node that is linked to peer 1. */
class Bench {
  readonly catalog = new Catalog({ network: NETWORK, selfId: idOf(0), expireAfterMs: EXPIRE_MS });
  readonly #gossip = new Gossip({
    catalog: this.catalog,
    local: new LocalEntry({ identity: identityOf(0), network: NETWORK, startMs: 1 }),
    counters: newCounters(),
    isNeighbour: (id) => id === NEIGHBOUR,
  });

  /** Peer 1 opens a link that replaces the one before. */
  link(): void {
    this.#gossip.open(NEIGHBOUR, true);
  }

  /** Peer 1 sends this entry over its link. */
  hear(signed: SignedEntry, now: Now): string {
    return this.take(signed, 0, now).verdict;
  }

  take({ bytes, signature }: SignedEntry, ageMs: number, now: Now) {
    const news = { type: "entry", ageMs, bytes, signature } as const;
    const verdict = this.#gossip.classify(news, now);
    return { verdict, effects: this.#gossip.take(NEIGHBOUR, news, verdict, now) };
  }

  takeDeparture(departure: Departure, now: Now) {
    const news = { type: "departure", ageMs: 0, departure } as const;
    const verdict = this.#gossip.classify(news, now);
    return { verdict, effects: this.#gossip.take(NEIGHBOUR, news, verdict, now) };
  }

  sweep(now: Now): readonly string[] {
    return this.#gossip.sweep([NEIGHBOUR], now).map(({ type }) => type);
  }

  ageOf(now: Now): number | undefined {
    return this.#gossip.newsOf(NEIGHBOUR, now)?.ageMs;
  }
}

test("an open link keeps its peer's entry from expiring", () => {
  const bench = new Bench();
  bench.link();
  bench.hear(signedAt(1, 1_000, 1_000), at(0));
  for (let ms = 0; ms <= 3 * EXPIRE_MS; ms += EXPIRE_MS / 3) assert.deepEqual(bench.sweep(at(ms)), []);
  assert.equal(bench.ageOf(at(3 * EXPIRE_MS + 5)), 0);
});

test("the link of a restarted peer whose clock is too far ahead does not keep its previous entry alive", () => {
  const bench = new Bench();
  bench.link();
  assert.equal(bench.hear(signedAt(1, 1_000, 1_000), at(0)), "news");
  bench.link();
  assert.equal(bench.hear(signedAt(1, 9_000_000, 9_000_000), at(10)), "clock-drift");
  assert.equal(bench.ageOf(at(1_010)), 1_010, "others are told how long that life is silent");
  assert.deepEqual(bench.sweep(at(EXPIRE_MS - 1)), []);
  assert.deepEqual(bench.sweep(at(EXPIRE_MS)), ["left"]);
  assert.equal(bench.catalog.size, 0);
});

test("a new link does not keep a previous entry alive before its peer has sent one", () => {
  const bench = new Bench();
  bench.link();
  bench.hear(signedAt(1, 1_000, 1_000), at(0));
  bench.link();
  assert.deepEqual(bench.sweep(at(EXPIRE_MS)), ["left"]);
});

test("a record is not sent back to a neighbour that sent it, unless its copy has a greater age or is its own", () => {
  const bench = new Bench();
  bench.link();
  const [other, own] = [signedAt(2, 1_000, 1_000), signedAt(1, 1_000, 1_000)];
  for (const signed of [other, own]) bench.hear(signed, at(0));
  assert.deepEqual(bench.take(other, 0, at(5)).effects, [{ type: "spare", to: NEIGHBOUR, id: idOf(2) }]);
  assert.deepEqual(bench.take(other, 60_000, at(5)).effects, []);
  assert.deepEqual(bench.take(own, 0, at(5)).effects, []);
});

test("a neighbour that sends an older departure than ours receives the newer one", () => {
  const bench = new Bench();
  bench.link();
  bench.takeDeparture(departureOf(2, 2_000), at(0));
  const about = { to: NEIGHBOUR, id: idOf(2) };
  assert.deepEqual(bench.takeDeparture(departureOf(2, 1_000), at(5)).effects, [{ type: "tell", ...about }]);
  assert.deepEqual(bench.takeDeparture(departureOf(2, 2_000), at(5)).effects, [{ type: "spare", ...about }]);
});
