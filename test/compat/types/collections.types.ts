// What the compiler must infer of collections, and what it must refuse. Checked by tsc; nothing here runs.
import {
  type CollectionGroup,
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  definePriorityQueue,
  defineSet,
} from "../../../src/index.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function same<A, B>(_proof: Equal<A, B>): void {}

export function readOnly(group: CollectionGroup): void {
  const locks = group.collection(defineLocks<number>("locks"), { readOnly: true });
  locks.holders(1);
  // @ts-expect-error it takes a lock
  locks.acquire(1);
  // @ts-expect-error it takes a lock
  locks.tryAcquire(1);
  // @ts-expect-error it takes a lock
  locks.run(1, () => {});
  same<keyof typeof locks, "holders">(true);

  const map = group.collection(defineMap<string, number>("map"), { readOnly: true });
  const value = map.get("a");
  same<typeof value, number | undefined>(true);
  // @ts-expect-error it writes
  map.set("a", 1);
  // @ts-expect-error it writes
  map.update("a", () => 1);

  const set = group.collection(defineSet<string>("set"), { readOnly: true });
  // @ts-expect-error it writes
  set.add("a");
  const cell = group.collection(defineCell<string>("cell"), { readOnly: true });
  const next = cell.value();
  same<typeof next, Promise<string>>(true);
  // @ts-expect-error it writes
  cell.set("a");
  const list = group.collection(defineList<string>("list"), { readOnly: true });
  // @ts-expect-error it takes a value
  list.pop();
  const queue = group.collection(definePriorityQueue<string, string>("queue"), { readOnly: true });
  // @ts-expect-error it takes an item
  queue.takeMin();
}

export function inTransaction(group: CollectionGroup): void {
  const locks = group.collection(defineLocks<number>("locks"));
  void group.transaction((on) => {
    const writes = on(locks);
    same<keyof typeof writes, never>(true);
  });
}
