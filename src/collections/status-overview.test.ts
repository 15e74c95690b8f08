import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../test/features/collections/replicas.ts";
import { peer } from "../../test/support/groups/kit.ts";
import { KIND, type Operation } from "./state/index.ts";
import { overviewOf } from "./status-overview.ts";

const COUNT = 1_500;
const each = <T>(make: (at: number) => T): T[] => Array.from({ length: COUNT }, (_, at) => make(at));

test("the largest collections and the most wanted locks are listed, however many others came before them", () => {
  const replicas = new Replicas();
  replicas.write(each((at) => replicas.put(`map ${at}`, "a", 1)));
  replicas.write([replicas.put("late", "a", 1), replicas.put("late", "b", 1)]);
  const acquire = (key: number, number: number): Operation => {
    const terms = { peer: peer("ada"), leaseMs: 5_000, permits: 1, mayWait: true };
    return { code: 30, kind: KIND.locks, collection: "doors", key, number, ...terms } as Operation;
  };
  replicas.write(each((at) => acquire(at, at)));
  const since = replicas.position;
  replicas.write([acquire(COUNT, COUNT), acquire(COUNT, COUNT + 1)]);
  const { count, listed, lockCount, locks, waiting } = overviewOf(replicas.state, 1, 2);
  deepEqual([count, lockCount, waiting], [COUNT + 2, COUNT + 1, 1]);
  deepEqual(listed, [
    { name: "doors", kind: "locks", entries: COUNT + 1 },
    { name: "late", kind: "map", entries: 2 },
  ]);
  deepEqual(
    locks.map((lock) => [lock.token, lock.waiting]),
    [
      [since + 1, 1],
      [since, 0],
    ],
  );
  equal(overviewOf(replicas.state, 1, 5_000).locks.length, COUNT + 1);
});
