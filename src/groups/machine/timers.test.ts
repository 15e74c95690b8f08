import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { SeededRandom } from "../../env/index.ts";
import { decodeMessages } from "./outbox-codec.ts";
import { MachineTimers, type PendingTimer } from "./timers.ts";

const plain = (timers: Iterable<PendingTimer>) =>
  Array.from(timers, ({ id, atMs, position }) => ({ id, atMs, position }));

function restored(chunks: Iterable<Uint8Array>): MachineTimers {
  const timers = new MachineTimers();
  for (const chunk of chunks) timers.restore(decodeMessages(chunk).messages);
  return timers;
}

it("timers come due in the order of a sorted list, whatever is set, cancelled, skipped, moved or restored", () => {
  const random = new SeededRandom(1, "timers");
  let timers = new MachineTimers();
  let model: (PendingTimer & { isSkipped?: boolean; line?: string })[] = [];
  for (let position = 1; position <= 5_000; position++) {
    const [id, action] = [`t${random.below(80)}`, random.below(100)];
    const known = model.find((timer) => timer.id === id);
    if (action < 90) model = model.filter((timer) => timer !== known);
    if (action < 60) {
      const timer = { id, atMs: random.below(30), position };
      model.push(timer);
      timers.set(timer);
    } else if (action < 90) timers.cancel(id);
    else if (action === 99) [timers, model] = [restored(timers.capture()), plain(model)];
    else if (known !== undefined) {
      timers.skip(known);
      known.isSkipped = action < 93;
      if (!known.isSkipped) {
        const line = random.pick([undefined, "a", "b"]);
        timers.resume(known, line);
        if (line !== undefined) known.line = line;
      }
    }
    const sorted = model.filter(({ isSkipped }) => !isSkipped).sort((a, b) => a.atMs - b.atMs);
    for (const line of [undefined, "a", "b"])
      equal(timers.earliestIn(line)?.id, sorted.find((timer) => timer.line === line)?.id);
    deepEqual(new Set(timers.lines), new Set(sorted.flatMap(({ line }) => line ?? [])));
    deepEqual(plain(timers.values()), plain(model));
  }
});

it("a capture of many timers is whole, and later changes do not affect it", () => {
  const timers = new MachineTimers();
  for (let position = 0; position < 3_000; position++) timers.set({ id: `t${position}`, atMs: 7, position });
  const [expected, capture] = [plain(timers.values()), timers.capture()];
  timers.cancel("t1");
  timers.set({ id: "t2", atMs: 8, position: 3_000 });
  deepEqual(plain(restored(capture).values()), expected);
});

it("reusing an id deletes no key of a large `Map`, which would take time in proportion to its size", (test) => {
  const timers = new MachineTimers();
  for (let position = 0; position < 5_000; position++) timers.set({ id: `t${position}`, atMs: 7, position });
  const { mock } = test.mock.method(Map.prototype, "delete");
  for (let position = 5_000; position < 10_000; position++) {
    timers.set({ id: "idle", atMs: 8, position });
    if (position % 2 === 0) timers.cancel("idle");
  }
  equal(mock.callCount(), 0);
  // The ids of timers that are gone do not pile up.
  for (let position = 0; position < 5_000; position++) timers.cancel(`t${position}`);
  ok(mock.callCount() >= 4_900, `${mock.callCount()} ids were forgotten`);
});
