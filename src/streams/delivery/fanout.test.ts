import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS } from "../../env/index.ts";
import { type ByteWriter, inlineMessagePack } from "../../wire/index.ts";
import type { QueueLimits } from "./consumer-queue.ts";
import { FakePort, fanoutOf } from "./fanout-bench.test.ts";

const ROOMY: QueueLimits = { maxQueued: 10, maxQueuedBytes: 1_000, lagging: "wait" };

const fast = { sendEncoded: () => true, sentBytes: 0, queuedBytes: 0 };
const stuck = { ...fast, sendEncoded: () => false };

it("each consumer of a producer may have different criteria", () => {
  const outflow = fanoutOf<number>({ matches: (value, wanted) => value === wanted });
  const ports = Array.from({ length: LIMITS.streamConsumersMax }, (_, i) => {
    const port = new FakePort(1);
    ok(outflow.enter(port, { key: `${i}`, value: i }, () => {}) !== undefined);
    return port;
  });
  outflow.offer(4_000);
  outflow.flush();
  deepEqual(
    ports.flatMap((port, i) => (port.read().length === 0 ? [] : [i])),
    [4_000],
  );
});

describe("a reentrant offer", () => {
  it("from `write`, `matches` or `undelivered` must wait for the next tick, and does not affect the outer one", () => {
    const answers: string[] = [];
    const offerInner = (value: string): void => {
      if (value.startsWith("outer")) answers.push(outflow.offer("inner"));
    };
    const outflow = fanoutOf<string>({
      matches: (value, wanted) => {
        if (value === "outer matches") offerInner(value);
        return value !== "outer unwanted" || wanted !== 1;
      },
      write: (writer, value) => {
        if (value === "outer write") offerInner(value);
        inlineMessagePack.write(writer, value);
      },
      undelivered: offerInner,
    });
    const port = new FakePort(10);
    const subscriber = outflow.enter(port, { key: "1", value: 1 }, () => {});
    for (const value of ["outer write", "outer matches", "outer unwanted"]) equal(outflow.offer(value), "taken");
    deepEqual(answers, ["next-turn", "next-turn", "next-turn"]);
    equal(outflow.offer("inner"), "taken");
    outflow.flush();
    equal(subscriber?.queue.items, 3);
    const text = port
      .read()
      .map((frame) => Buffer.from(frame).toString("latin1"))
      .join();
    deepEqual(text.match(/outer write|outer matches|inner/g), ["outer write", "outer matches", "inner"]);
  });

  it("a flush waits until the value is written", () => {
    const outflow = fanoutOf<string>({
      write: (writer, value) => {
        inlineMessagePack.write(writer, value);
        outflow.flush();
      },
    });
    const subscriber = outflow.enter(fast, undefined, () => {});
    equal(outflow.offer("one"), "taken");
    equal(subscriber?.queue.items, 1);
    equal(outflow.offer("two"), "taken");
    equal(subscriber?.queue.items, 2);
  });
});

describe("consumers that join or leave while a value is written", () => {
  const wordsOf = (port: FakePort): string[] =>
    port.read().flatMap(
      (frame) =>
        Buffer.from(frame)
          .toString("latin1")
          .match(/\w{4,}/g) ?? [],
    );

  it("do so after the write, so none gets a partial value", () => {
    const [stays, goes, comes] = [new FakePort(10), new FakePort(10), new FakePort(10)];
    const outflow = fanoutOf<string>({
      write: (writer, value) => {
        inlineMessagePack.write(writer, `${value} begun`);
        if (value === "second") {
          if (gone !== undefined) outflow.leave(gone);
          outflow.afterOffer(() => outflow.enter(comes, undefined, () => {}));
        }
        inlineMessagePack.write(writer, `${value} ended`);
      },
    });
    outflow.enter(stays, undefined, () => {});
    const gone = outflow.enter(goes, undefined, () => {});
    for (const value of ["first", "second", "third"]) equal(outflow.offer(value), "taken");
    outflow.flush();
    const of = (...values: string[]): string[] => values.flatMap((value) => [value, "begun", value, "ended"]);
    deepEqual(wordsOf(stays), of("first", "second", "third"));
    deepEqual(wordsOf(goes), of("first", "second"));
    deepEqual(wordsOf(comes), of("third"));
    deepEqual([gone?.queue.items, gone?.queue.missed], [2, 0]);
  });
});

describe("a value that no consumer wants", () => {
  it("still counts towards the limit per tick", () => {
    let gathered = 0;
    const outflow = fanoutOf<number>({ onGathered: () => gathered++ });
    for (let turn = 1; turn <= 3; turn++) {
      for (let i = 0; i < ROOMY.maxQueued; i++) equal(outflow.offer(i), "taken");
      equal(outflow.offer(0), "next-turn");
      equal(gathered, turn);
      outflow.flush();
    }
  });

  it("is accepted even if `undelivered` throws, which is reported once", () => {
    const problems: unknown[] = [];
    const cause = new Error("the program's own");
    const outflow = fanoutOf<number>({
      undelivered: () => {
        throw cause;
      },
      onProblem: (problem) => problems.push(problem),
    });
    equal(outflow.offer(1), "taken");
    equal(outflow.offer(2), "taken");
    deepEqual(problems, [cause]);
  });
});

describe("a consumer that leaves", () => {
  it("has the values of its last tick counted as either sent or missed", () => {
    for (const port of [fast, stuck]) {
      const outflow = fanoutOf<number>({});
      const subscriber = outflow.enter(port, undefined, () => {});
      ok(subscriber !== undefined);
      for (const value of [1, 2]) outflow.offer(value);
      outflow.flush();
      for (const value of [3, 4, 5]) outflow.offer(value);
      outflow.leave(subscriber);
      const { items, missed } = subscriber.queue;
      equal(items + missed, 5);
    }
  });
});

describe("a consumer that joins while a slow one is being disconnected", () => {
  it("gets nothing of the chunk that overflowed the slow one's queue", () => {
    const outflow = fanoutOf<number>({ limits: { maxQueued: 1, maxQueuedBytes: 1_000, lagging: "disconnect" } });
    const port = new FakePort(10);
    let next: number | undefined;
    const slow = outflow.enter(stuck, undefined, () => {
      if (slow !== undefined) outflow.leave(slow);
      next = outflow.enter(port, undefined, () => {})?.substream.batch.next;
    });
    for (const value of [1, 2, 3]) {
      outflow.offer(value);
      outflow.flush();
    }
    equal(next, 4);
    deepEqual(port.read(), []);
    outflow.offer(4);
    outflow.flush();
    equal(port.read().length, 1);
  });
});

describe("`drop-oldest`", () => {
  const limits: QueueLimits = { maxQueued: 100_000, maxQueuedBytes: 8 << 20, lagging: "drop-oldest" };
  const write = (writer: ByteWriter, value: Uint8Array): void => void writer.fixed(value);

  it("frees enough bytes in one pass, however many small values it drops", () => {
    const outflow = fanoutOf<Uint8Array>({ limits, write });
    const subscriber = outflow.enter(stuck, undefined, () => {});
    ok(subscriber !== undefined);
    outflow.offer(Uint8Array.of(0));
    outflow.flush();
    const small = new Uint8Array(60);
    for (let i = 0; i < 100_000; i++) if (outflow.offer(small) !== "taken") outflow.flush();
    outflow.flush();
    const { queued } = subscriber.queue;
    const start = process.cpuUsage();
    outflow.offer(new Uint8Array(4 << 20));
    outflow.flush();
    const { user } = process.cpuUsage(start);
    const { queued: left, queuedBytes, missed } = subscriber.queue;
    ok(queuedBytes <= limits.maxQueuedBytes);
    ok(queuedBytes > limits.maxQueuedBytes - 64, "no more than that");
    equal(missed, queued + 1 - left);
    ok(user < 200_000, `${user} us`);
  });
});
