import { ok } from "node:assert/strict";
import type { defineLocks, Key, Lease, Locks } from "../../../../src/collections/index.ts";
import fc from "../../../support/property.ts";
import { BAD_KEYS, DEADLINE, KEY_OPTIONS, LIFETIME, weighted } from "./inputs.ts";
import { type Caller, type Kind, method } from "./kind.ts";
import type { Model } from "./model.ts";

const KEYS = ["a", 1n];
const key = weighted<Key>([12, ["a"]], [4, [1n]], [1, BAD_KEYS]);
const holders = (model: Model, key: Key) => model.items.filter((item) => item.key === key);

/** The smallest `permits` among the holders and the newcomer counts. */
function acquire(model: Model, key: Key): "held" | undefined {
  const { permits = 1 } = model.given as { permits?: number };
  const others = holders(model, model.key(key));
  if (others.length >= Math.min(permits, ...others.map(({ rank = 1 }) => rank))) return undefined;
  model.insert(model.items.length, { key, rank: permits, lifetime: { ms: Number.POSITIVE_INFINITY, isLeased: true } });
  return "held";
}

function check(lease: Lease, { leases }: Caller): "held" {
  ok(lease.isHeld && lease.expiresInMs > 0 && !lease.signal.aborted, "a new lease is held");
  ok(
    leases.every((older) => older.lease.token < lease.token),
    "tokens grow",
  );
  return "held";
}

async function keep(take: (key: Key) => unknown, { key }: { key: Key }, caller: Caller): Promise<"held" | undefined> {
  const lease = (await take(key)) as Lease | undefined;
  const result = lease && check(lease, caller);
  if (lease !== undefined) caller.leases.push({ key, lease });
  return result;
}

const { leaseMs } = LIFETIME;

export const locks: Kind<Locks<Key>, typeof defineLocks> = {
  definition: { ...KEY_OPTIONS, permits: [2, 3] },
  methods: {
    holders: method("read", { key }, {}, (model, { key }) => holders(model, model.key(key)).map(() => true), {
      call: (holders, { key }, { self }) => (holders(key) as string[]).map((peer) => peer === self),
    }),
    acquire: method(
      "lock",
      { key },
      { ...DEADLINE, leaseMs },
      (model, { key }) => acquire(model, key) ?? model.reject("still waiting"),
      { call: keep },
    ),
    tryAcquire: method("lock", { key }, { ...DEADLINE, leaseMs }, (model, { key }) => acquire(model, key), {
      call: keep,
    }),
    run: method(
      "lock",
      { key, throws: fc.boolean() },
      { ...DEADLINE, leaseMs },
      (model, { key, throws }) => {
        if (acquire(model, key) === undefined) return model.reject("still waiting");
        model.remove(model.items.at(-1));
        return throws ? model.reject("thrown") : "held";
      },
      {
        call: (run, { key, throws }, caller) =>
          run(key, (lease: Lease) => (throws ? Promise.reject(new Error("thrown")) : check(lease, caller))),
      },
    ),
  },
  contents: (locks) => KEYS.map((key) => locks.holders(key).length),
  expectContents: (model) => KEYS.map((key) => holders(model, key).length),
};
