import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type Env, VirtualWorld } from "../env/index.ts";
import { DialWindows } from "./adaptive-dial-limit.ts";

/** Dials that take a given time. */
class Bench {
  running = 0;
  mostRunning = 0;
  done = 0;
  readonly #env: Env;
  readonly #windows: DialWindows;

  constructor(env: Env) {
    this.#env = env;
    this.#windows = new DialWindows(env);
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#env.after(ms, resolve));
  }

  async dial(peer: string, lastsMs: () => number, options: { signal?: AbortSignal; isAnswered?: boolean } = {}) {
    const { signal = new AbortController().signal, isAnswered = true } = options;
    const place = await this.#windows.enter(peer, signal);
    place.begin();
    if (isAnswered) place.onAnswer();
    this.mostRunning = Math.max(this.mostRunning, ++this.running);
    await this.pass(lastsMs());
    this.running--;
    this.done++;
    place.end(true);
  }
}

function inVirtualTime(story: (bench: Bench) => Promise<void>): () => Promise<void> {
  const world = new VirtualWorld({ seed: 1 });
  return () => world.run(() => story(new Bench(world.env("node"))));
}

test(
  "quick dials make room for more",
  inVirtualTime(async (bench) => {
    await Promise.all(Array.from({ length: 100 }, () => bench.dial("ada", () => 10)));
    equal(bench.done, 100);
    equal(bench.mostRunning > 20, true);
  }),
);

test(
  "where each dial slows down all others, none comes near its deadline for long",
  inVirtualTime(async (bench) => {
    const late: number[] = [];
    const dials = Array.from({ length: 200 }, (_, number) =>
      bench.dial("ada", () => {
        const lastsMs = 300 * bench.running;
        if (lastsMs >= 5_000) late.push(number);
        return lastsMs;
      }),
    );
    await Promise.all(dials);
    deepEqual(late, []);
  }),
);

test(
  "a peer that never answers holds up nobody else",
  inVirtualTime(async (bench) => {
    const frozen = Array.from({ length: 50 }, () => bench.dial("frozen", () => 5_000));
    await bench.dial("ada", () => 10);
    equal(bench.done, 1);
    await Promise.all(frozen);
  }),
);

test(
  "who waits leaves with its signal",
  inVirtualTime(async (bench) => {
    const others = Array.from({ length: 4 }, () => bench.dial("ada", () => 100));
    const controller = new AbortController();
    const left = bench.dial("ada", () => 0, { signal: controller.signal });
    controller.abort(new Error("no longer wanted"));
    await rejects(left, /no longer wanted/);
    await Promise.all(others);
    equal(bench.done, 4);
  }),
);

test(
  "dials that nobody takes hold no place for long, and tell nothing of the machine",
  inVirtualTime(async (bench) => {
    const silent = Array.from({ length: 8 }, () => bench.dial("ada", () => 5_000, { isAnswered: false }));
    await bench.pass(300);
    equal(bench.running, 8);
    const answered = Array.from({ length: 4 }, () => bench.dial("ada", () => 10));
    await bench.pass(300);
    equal(bench.done, 4);
    await Promise.all([...silent, ...answered]);
  }),
);
