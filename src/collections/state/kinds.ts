import type { Collection } from "./collection.ts";
import { KeyedCollection } from "./keyed.ts";
import { KIND, type Kind } from "./kind-codes.ts";
import { ListCollection } from "./list.ts";
import { LockCollection } from "./locks.ts";
import { RankingCollection } from "./ranking.ts";

/** An empty collection. */
export function newCollection(name: string, kind: Kind): Collection {
  switch (kind) {
    case KIND.map:
    case KIND.set:
    case KIND.cell:
    case KIND.once:
      return new KeyedCollection(name, kind);
    case KIND.list:
      return new ListCollection(name);
    case KIND.locks:
      return new LockCollection(name);
    case KIND.ranking:
      return new RankingCollection(name);
  }
}
