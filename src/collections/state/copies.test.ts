import { test } from "node:test";
import { encoded, Replicas } from "../../../test/features/collections/replicas.ts";
import { peer } from "../../../test/support/groups/kit.ts";
import fc from "../../../test/support/property.ts";
import { SEEDS } from "../../../test/support/seeds.ts";
import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { expire, forgetClient, setBound } from "./maintenance-operations.ts";

const MAP = { kind: KIND.map, collection: "map" } as const;
const LOCKS = { kind: KIND.locks, collection: "locks" } as const;
const LIST = { kind: KIND.list, collection: "list" } as const;
const RANKING = { kind: KIND.ranking, collection: "ranking" } as const;

const CODE = {
  put: 1,
  delete: 2,
  clear: 3,
  add: 4,
  touch: 5,
  push: 10,
  takeItem: 11,
  rank: 20,
  acquire: 30,
  release: 31,
  endKey: 32,
  putAgain: 33,
  expire: 60,
  forgetClient: 61,
  setBound: 62,
};
/** The operations that are drawn twice as often as the others. */
const FREQUENT_CODES = [CODE.put, CODE.add, CODE.acquire, CODE.expire];

/** Every operation that changes a state, on few keys, so that they meet. */
function operationOf(code: number, key: string, number: number): object {
  const lifetime = [undefined, "kept", { ttlMs: 500 }, { leaseMs: 2_000 }][number % 4];
  const value = encoded(number);
  if (code === CODE.acquire) {
    const terms = { leaseMs: 2_000, permits: 1 + (number % 2), mayWait: number % 3 > 0 };
    return { ...LOCKS, code, key, number, peer: peer("ada"), ...terms };
  }
  if (code === CODE.release) return { ...LOCKS, code, key, number };
  if (code === CODE.push) return { ...LIST, code, lengthMax: number % 3, value };
  if (code === CODE.takeItem) return { ...LIST, code, isFirst: number % 2 === 0 };
  if (code === CODE.rank) return { ...RANKING, code, key, value, priority: number, sizeMax: number % 3 };
  if (code === CODE.endKey) return { ...MAP, code, key };
  if (code === CODE.putAgain) return { ...MAP, code, key, leaseMs: 2_000, value };
  if (code === CODE.expire) return number % 2 === 0 ? expire("map", KIND.map, key) : expire("locks", KIND.locks, key);
  if (code === CODE.forgetClient) return forgetClient(1 + (number % 3));
  if (code === CODE.setBound) return setBound(peer("bob"), number % 5 === 0 ? undefined : 2_000);
  return { ...MAP, code, key, value, by: number, lifetime };
}

test("a replica restored from a snapshot behaves like one that applied every command", () => {
  const operation = fc
    .tuple(
      fc.constantFrom(...Object.values(CODE), ...FREQUENT_CODES),
      fc.constantFrom("a", "b", "c"),
      fc.integer({ min: 0, max: 11 }),
    )
    .map((parts) => operationOf(...parts) as Operation);
  const command = fc.record({
    operations: fc.array(operation, { maxLength: 4 }),
    client: fc.integer({ min: 1, max: 3 }),
    afterMs: fc.constantFrom(0, 0, 100, 600, 2_500, 600_000),
  });
  fc.assert(
    fc.property(fc.array(command, { minLength: 20, maxLength: 40 }), (commands) => {
      const replicas = new Replicas();
      for (const { operations, client, afterMs } of commands) {
        replicas.timeMs += afterMs;
        replicas.write(operations, { client });
      }
      replicas.check();
    }),
    { numRuns: 50 * SEEDS.length },
  );
});
