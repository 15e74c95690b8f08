import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { decoded, encoded, Replicas } from "../../../test/features/collections/replicas.ts";
import fc from "../../../test/support/property.ts";
import { SEEDS } from "../../../test/support/seeds.ts";
import { KIND, type ListCollection, type ListSplice, type Operation } from "../state/index.ts";
import type { ListChange } from "./list.ts";
import { ListChangeBuffer } from "./list-change-buffer.ts";

const splice = (start: number, deleteCount: number, values: readonly number[]): ListSplice => ({
  code: 12,
  kind: KIND.list,
  collection: "list",
  lengthMax: 0,
  start,
  deleteCount,
  values: values.map(encoded),
});

type Event = ListChange<unknown> | { readonly type: "reset"; readonly position: number };

/** A list, and a reader that is told of its changes as by a member. */
class Reader {
  readonly replicas = new Replicas();
  changes = new ListChangeBuffer(decoded, undefined, undefined);

  get list(): ListCollection | undefined {
    return this.replicas.state.find("list") as ListCollection | undefined;
  }

  write(...operations: readonly Operation[]): void {
    const { state } = this.replicas;
    state.changes = [];
    this.replicas.write(operations);
    for (const change of state.changes) this.changes.add(change, this.list, state.position);
  }

  push(values: readonly unknown[], lengthMax?: number): void {
    this.write(...values.map((value) => this.replicas.push("list", value, lengthMax)));
  }

  /** Begins to read, as after a restart. */
  watch(since: number | undefined): void {
    this.changes = new ListChangeBuffer(decoded, this.list, since);
  }

  /** Does the commands unseen, and then replaces the state, as a snapshot does. */
  miss(work: () => void): void {
    const before = copyOf(this.list);
    const { changes } = this;
    this.changes = new ListChangeBuffer(decoded, undefined, undefined);
    work();
    this.changes = changes;
    // Items of a snapshot are other objects.
    changes.replace(before, copyOf(this.list), this.replicas.position);
  }

  read(max = Number.POSITIVE_INFINITY): readonly Event[] {
    const events: Event[] = [];
    while (events.length < max) {
      const next = this.changes.take();
      if (next === undefined) break;
      events.push(next.event);
    }
    return events;
  }
}

function copyOf(list: ListCollection | undefined): ListCollection | undefined {
  const copy = list?.fork();
  copy?.sequence.splice(
    0,
    copy.size,
    Array.from(copy.sequence, (item) => ({ ...item })),
  );
  return copy;
}

const values = (events: readonly Event[]): readonly unknown[] =>
  events.flatMap((event) => (event.type === "insert" ? [event.value] : []));

test("each change has its index, and leads to the list", () => {
  const reader = new Reader();
  reader.push(["a", "b", "c"]);
  reader.write(splice(1, 1, [7, 8]));
  reader.push(["d"], 3);
  deepEqual(reader.read(), [
    { type: "insert", index: 0, value: "a", position: 0 },
    { type: "insert", index: 1, value: "b", position: 0 },
    { type: "insert", index: 2, value: "c", position: 1 },
    { type: "delete", index: 1, value: "b", position: 1 },
    { type: "insert", index: 1, value: 7, position: 1 },
    { type: "insert", index: 2, value: 8, position: 2 },
    { type: "insert", index: 4, value: "d", position: 3 },
    { type: "delete", index: 0, value: "a", position: 3 },
    { type: "delete", index: 0, value: 7, position: 3 },
  ]);
  deepEqual(reader.replicas.values("list"), [8, "c", "d"]);
});

test("a reader resumes after a position, and gets a `reset` if unread items were evicted", () => {
  const reader = new Reader();
  for (const value of ["a", "b", "c", "d", "e"]) reader.push([value], 3);
  const from = (since: number): readonly Event[] => {
    reader.watch(since);
    return reader.read();
  };
  const [c, d, e] = ["c", "d", "e"].map((value, index) => ({ type: "insert", index, value, position: 3 + index }));
  deepEqual(from(0), [{ type: "reset", position: 2 }, c, d, e]);
  deepEqual(from(1), [{ type: "reset", position: 2 }, c, d, e]);
  deepEqual(from(2), [c, d, e]);
  deepEqual(from(4), [e]);
  deepEqual(from(5), []);
});

test("a reader that continues from its last position misses no item, wherever it stopped", () => {
  const step = fc.record({
    values: fc.integer({ min: 0, max: 3 }),
    start: fc.integer({ min: -6, max: 6 }),
    deleteCount: fc.constantFrom(0, 0, 1, 4),
    read: fc.nat(5),
    next: fc.constantFrom("go on", "go on", "restart", "miss"),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 25 }), fc.boolean(), (steps, isLog) => {
      const reader = new Reader();
      reader.watch(0);
      const seen = new Set<unknown>();
      let last = 0;
      let mirror: unknown[] | undefined = [];
      const read = (max?: number): void => {
        for (const event of reader.read(max)) {
          ok(event.position >= last, "positions grow");
          last = event.position;
          if (event.type === "reset") mirror = undefined;
          else if (event.type === "delete") equal(mirror?.splice(event.index, 1)[0], mirror && event.value);
          else {
            mirror?.splice(event.index, 0, event.value);
            seen.add(event.value);
          }
        }
      };
      let count = 0;
      for (const { values: length, start, deleteCount, read: max, next: event } of steps) {
        const added = Array.from({ length }, () => count++);
        const work = (): void => {
          if (isLog) reader.push(added, 8);
          else reader.write(splice(start, deleteCount, added));
        };
        if (event === "miss") reader.miss(work);
        else work();
        read(max);
        if (event !== "restart") continue;
        reader.watch(last);
        mirror = undefined;
      }
      read();
      const list = reader.replicas.values("list");
      for (const value of list) ok(seen.has(value), `${value} was told`);
      if (mirror !== undefined) deepEqual(mirror, list);
    }),
    { numRuns: 100 * SEEDS.length },
  );
});

test("a slow reader gets each item once from the list itself", () => {
  const reader = new Reader();
  const all = Array.from({ length: 60_000 }, (_, at) => at);
  const told: Event[] = [];
  for (let at = 0; at < all.length; at += 3_000) {
    reader.push(all.slice(at, at + 3_000));
    told.push(...reader.read(100));
  }
  told.push(...reader.read());
  deepEqual(values(told), all);
  equal(
    told.some(({ type }) => type === "reset"),
    false,
  );
});

test("a slow reader gets a reset for the deletions that it missed, and then what is new to it", () => {
  const reader = new Reader();
  for (let at = 0; at < 30_000; at += 1_000) {
    reader.push(
      Array.from({ length: 1_000 }, (_, offset) => at + offset),
      20_000,
    );
    if (at === 5_000) equal(reader.read().length, 6_000);
  }
  const [reset, ...events] = reader.read();
  equal(reset?.type, "reset");
  const told = values(events);
  deepEqual(told.slice(-20_000), reader.replicas.values("list"));
  equal(new Set(told).size, told.length);
  equal(events.filter(({ type }) => type === "reset").length, 0);
});
