import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type Env, LIMITS, VirtualWorld } from "../env/index.ts";
import { DialLimiter } from "./dial-limiter.ts";
import { DialError } from "./types.ts";

interface DialOptions {
  readonly signal?: AbortSignal;
  readonly isAnswered?: boolean;
  readonly protocol?: string;
  readonly failure?: Error;
}

/** Dials that take a given time. */
class Bench {
  running = 0;
  mostRunning = 0;
  done = 0;
  readonly #env: Env;
  readonly #limiter: DialLimiter;

  constructor(env: Env) {
    this.#env = env;
    this.#limiter = new DialLimiter(env);
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#env.after(ms, resolve));
  }

  dial(peer: string, lastsMs: () => number, options: DialOptions = {}): Promise<void> {
    const { signal = new AbortController().signal, isAnswered = true, protocol = "stream/1", failure } = options;
    return this.#limiter.run({ peer, protocol, signal }, async (onAnswer) => {
      if (isAnswered) onAnswer();
      this.mostRunning = Math.max(this.mostRunning, ++this.running);
      await this.pass(lastsMs());
      this.running--;
      this.done++;
      if (failure !== undefined) throw failure;
    });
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

for (const [what, lastsMs, failure, expected] of [
  ["slow handshakes lower the limit of a peer", 3_500, undefined, 1],
  ["broken handshakes lower the limit of a peer", 10, new DialError("handshake-failed", "reset"), 1],
  ["refusals do not lower the limit of a peer", 10, new Error("refused"), LIMITS.dialsAtOnceMin],
] as const) {
  test(
    `${what}, and quick handshakes raise it`,
    inVirtualTime(async (bench) => {
      const options = failure === undefined ? {} : { failure };
      const bad = Array.from({ length: 20 }, () => bench.dial("ada", () => lastsMs, options).catch(() => {}));
      const quick = Array.from({ length: 100 }, () => bench.dial("ada", () => 10));
      await Promise.all(bad);
      await bench.pass(1);
      equal(Math.min(bench.running, LIMITS.dialsAtOnceMin), expected);
      await Promise.all(quick);
      equal(bench.mostRunning > 12, true);
    }),
  );
}

test(
  "many dials of one protocol do not delay another protocol of the same peer",
  inVirtualTime(async (bench) => {
    const streams = Array.from({ length: 64 }, () => bench.dial("ada", () => 2_500));
    await bench.dial("ada", () => 10, { protocol: "group/1" });
    equal(bench.done, 5);
    await Promise.all(streams);
  }),
);
