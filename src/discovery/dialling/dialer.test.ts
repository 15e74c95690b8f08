import assert from "node:assert/strict";
import { test } from "node:test";
import { entryOf, idOf, range } from "../../../test/features/discovery/fixtures.ts";
import { Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import { Dialer, type DialerInit } from "./dialer.ts";

/** The dialler of peer 2,000 in a network with this many other peers. */
function dialerOf(world: VirtualWorld, count: number, init: Pick<DialerInit, "dial"> & Partial<DialerInit>) {
  const env = world.env("node");
  const entries = range(count).map((number) => entryOf(number));
  const dialer = new Dialer({
    env,
    scope: new Scope(env, (cause) => world.fail(cause)),
    logger: silentLogger,
    selfId: idOf(2_000),
    neighboursMax: 6,
    unreachableAfterMs: 10_000,
    nowMs: () => env.clock.monotonicMs(),
    entries: () => entries,
    peerCount: () => entries.length,
    entryOf: (id) => entries.find((entry) => entry.id === id),
    isLinked: () => false,
    linkCount: () => 0,
    adopt: () => {},
    onSuspect: () => {},
    onUnreachable: () => {},
    ...init,
  });
  return { env, entries, dialer };
}

test("suspicions in a network that is too large for them stop no node from looking for neighbours", async () => {
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    let dials = 0;
    const { env, entries, dialer } = dialerOf(world, 1_030, {
      dial: () => {
        dials++;
        return new Promise(() => {});
      },
    });
    for (const { id } of entries.slice(500, 510)) dialer.onSuspected(id);
    dialer.dialMissing();
    await new Promise<void>((resolve) => void env.after(1_000, resolve));
    assert.ok(dials > 0);
  });
});

test("a queued dial is dropped once enough peers have connected", async () => {
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    let links = 5;
    const waiting: (() => boolean)[] = [];
    const { env, dialer } = dialerOf(world, 20, {
      linkCount: () => links,
      dial: (_, isWanted) => {
        waiting.push(isWanted);
        return new Promise(() => {});
      },
    });
    dialer.dialMissing();
    await new Promise<void>((resolve) => void env.after(5_000, () => resolve()));
    dialer.dialMissing();
    await new Promise<void>((resolve) => void env.after(5_000, () => resolve()));
    assert.deepEqual(
      waiting.map((isWanted) => isWanted()),
      [true],
    );
    links = 6;
    assert.equal(waiting[0]?.(), false);
  });
});
