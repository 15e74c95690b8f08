// What the compiler must reject in the code of a collection kind. Checked by tsc; nothing here runs.
import { defineCollection } from "../../../src/collections/definition.ts";
import type { Locks, Written } from "../../../src/collections/index.ts";
import { writeMethods } from "../../../src/collections/read-only.ts";
import { KIND } from "../../../src/collections/state/index.ts";

interface Counter {
  get(): number;
  add(by: number): Written<number>;
  reset(): Written<void>;
}

export function listsEveryWrite(view: () => Counter): void {
  const kind = KIND.cell;
  defineCollection("counter", { kind, view, writes: writeMethods<Counter>({ add: true, reset: true }) });
  // @ts-expect-error `reset` is missing
  writeMethods<Counter>({ add: true });
  // @ts-expect-error `get` only reads
  writeMethods<Counter>({ add: true, reset: true, get: true });
  // @ts-expect-error `run` takes a lock
  writeMethods<Locks<string>>({ acquire: true, tryAcquire: true });
  // @ts-expect-error there is no list
  defineCollection("counter", { kind, view });
  const writes = writeMethods<Omit<Counter, "reset">>({ add: true });
  // @ts-expect-error the list was checked against another interface
  defineCollection("counter", { kind, view, writes });
}
