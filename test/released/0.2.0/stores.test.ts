import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { collectionsMachine } from "../../../src/collections/state/index.ts";
import { runtimeOf } from "../../../src/groups/index.ts";
import type { CollectionGroup, Group } from "../../../src/index.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { fromHex, hex, recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import { FORM_2_VALUES } from "./messages.ts";
import type { RecordedNode } from "./record.ts";
import { collectionsOf, LEASE_MS, preconditionsOf, TTL_MS } from "./shop.ts";

const STORES = recording<Record<"log" | "snapshot", RecordedNode>>("0.2.0", "stores");
const machine = preconditionsOf(true);
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

async function assertCollections(shop: CollectionGroup): Promise<void> {
  await shop.sync();
  const { stock, values, cleared, tags, motto, formation, orders, jobs } = collectionsOf(shop);
  deepEqual(
    [...stock],
    [
      ["contended", 25],
      ["tea", 11.5],
      [7, 5],
      [-0.5, 2],
      [2n ** 70n, 3],
      ["fenced", 1],
    ],
  );
  deepEqual(values.get("form 2"), FORM_2_VALUES);
  equal(cleared.size, 0);
  deepEqual([...tags], ["new", "sale"]);
  deepEqual([motto.get(), formation.get()], ["fresh daily", "ada"]);
  deepEqual([...orders], ["c", "x", "y", "order 3"]);
  deepEqual(
    [...jobs],
    [
      { key: "e", value: "job e", priority: 4 },
      { key: "b", value: "changed", priority: 4.5 },
      { key: "f", value: "job f", priority: 5 },
    ],
  );
}

/** The recorded process was killed, so its lock and its leased key must last until their leases expire, and no longer. */
async function assertLifetimes(nodes: Nodes, shop: CollectionGroup, { peerId, token }: RecordedNode): Promise<void> {
  const { sessions, locks } = collectionsOf(shop);
  await nodes.sleep(LEASE_MS / 2);
  deepEqual(Object.fromEntries(sessions), { ttl: "bob", touched: "cyd", leased: "dan" });
  deepEqual([locks.holders("held"), locks.holders("released")], [[peerId], []]);
  await nodes.sleep(LEASE_MS);
  deepEqual([...sessions.keys()], ["ttl", "touched"]);
  const lease = await locks.tryAcquire("held");
  ok(lease !== undefined && lease.token > token, "the next holder gets a higher fencing token");
  await lease.release();
  await nodes.sleep(TTL_MS - LEASE_MS);
  equal(sessions.size, 0);
}

async function assertNotes(notes: Group<typeof machine>): Promise<void> {
  deepEqual((await notes.query("all")).result, [FORM_2_VALUES, 1, 2, 3, 4, 5, 6, 7, 8]);
  equal((await notes.execute({ add: new Set() })).result, 10);
}

for (const [name, recorded] of Object.entries(STORES)) {
  scenario(
    `collections of 0.2.0 are restored from their ${name}, with TTLs, leases and locks`,
    async (nodes) => {
      const shop = (await restart(nodes, recorded)).collections.join("shop", { expect: 1 });
      await assertCollections(shop);
      await assertLifetimes(nodes, shop, recorded);
    },
    SEEDS,
  );

  scenario(
    `a state machine of 0.2.0 is restored from its ${name}, with values of form 2 and without its failed command`,
    async (nodes) => assertNotes((await restart(nodes, recorded)).groups.join("notes", { machine, expect: 1 })),
    SEEDS,
  );
}

scenario(
  "exports of 0.2.0 are restored on a new node",
  async (nodes) => {
    const { exports } = STORES.log;
    const network = await nodes.start("eve");
    await assertNotes(network.groups.join("notes", { machine, expect: 1, from: [exports.notes] }));
    const shop = network.collections.join("shop", { expect: 1, from: [exports.shop] });
    await assertCollections(shop);
    await assertLifetimes(nodes, shop, STORES.log);
  },
  SEEDS,
);

// A frozen copy of test/features/collections/formats.json, which `--update` rewrites.
const OPERATIONS = recording<Record<"commands" | "snapshot", string[]>>("0.2.0", "operations");

test("every operation of collections is encoded as 0.2.0 reads it", () => {
  const runtime = runtimeOf(collectionsMachine());
  for (const command of OPERATIONS.commands) {
    const bytes = fromHex(command);
    const writer = new ByteWriter();
    runtime.writeCommand(writer, runtime.readCommand(new ByteReader(bytes), bytes.length).value);
    equal(hex(writer.finish()), command);
  }
});

test("a snapshot of collections is encoded as 0.2.0 reads it", () => {
  const replica = runtimeOf(collectionsMachine()).create();
  replica.restore?.(OPERATIONS.snapshot.map(fromHex), 1);
  deepEqual(([...(replica.snapshot?.(1) ?? [])] as Uint8Array[]).map(hex), OPERATIONS.snapshot);
});
