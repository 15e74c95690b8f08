import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../../test/collections/replicas.ts";
import { ByteReader } from "../../wire/index.ts";
import { KIND } from "./collection.ts";
import { expire } from "./duties.ts";
import type { Delete } from "./keyed-operations.ts";
import { readLapses } from "./lapses.ts";
import { OwnKeys } from "./own-keys.ts";

const LEASE = { leaseMs: 5_000 };
const OTHER = { client: 2 };
const KEYS = ["deleted early", "deleted late", "expired"];
const remove = (key: string): Delete => ({ code: 2, kind: KIND.map, collection: "map", key });

/** A group in which client 1 has leased keys. `steps`: how far the story goes. */
function groupAfter(steps: number, version = 2): Replicas {
  const replicas = new Replicas();
  replicas.version = version;
  replicas.state.ownKeys = new OwnKeys(1);
  replicas.write(KEYS.map((key) => replicas.put("map", key, 1, LEASE)));
  if (steps >= 1) replicas.write([remove("deleted early")], OTHER);
  if (steps >= 2) {
    replicas.timeMs += LEASE.leaseMs;
    replicas.write(
      KEYS.map((key) => expire("map", KIND.map, key)),
      OTHER,
    );
  }
  if (steps >= 3) replicas.write([remove("deleted late")], OTHER);
  replicas.check();
  return replicas;
}

function writtenAgain(former: Replicas, { state }: Replicas, isSameHistory = true): readonly unknown[] {
  return Array.from(OwnKeys.of(state, 1, former.state, isSameHistory).again(state), ({ key }) => key);
}

test("after a snapshot the owner writes only the keys again that expired and were not deleted", () => {
  for (const seen of [0, 1, 2]) deepEqual(writtenAgain(groupAfter(seen), groupAfter(3)), ["expired"]);
});

test("version 1 records no lapses, so only a lease that cannot have run out proves a deletion", () => {
  deepEqual(writtenAgain(groupAfter(0, 1), groupAfter(1, 1)), []);
  deepEqual(writtenAgain(groupAfter(0, 1), groupAfter(3, 1)), KEYS);
});

test("a key returns if later lapses have pushed out its record", () => {
  const later = groupAfter(3);
  const long = "x".repeat(1_000);
  for (let key = 0; key < 2_000; key++) {
    later.state.lapses.add({ collection: "other", key: long + key, client: 3, position: later.position, written: 1 });
  }
  deepEqual([later.state.lapses.find("map", "expired"), writtenAgain(groupAfter(0), later)], [undefined, KEYS]);
});

test("all keys return to a group that has started again empty", () => {
  const empty = new Replicas();
  empty.write([], OTHER);
  deepEqual(writtenAgain(groupAfter(0), empty, false), KEYS);
});

test("lapses are read as 0.3.0 wrote them", () => {
  const { lapses } = new Replicas().state;
  readLapses(new ByteReader(Buffer.from("01036d617000016b070904", "hex")), lapses);
  deepEqual(
    [lapses.completeFrom, [...lapses.all]],
    [1, [{ collection: "map", key: "k", client: 7, position: 9, written: 4 }]],
  );
});
