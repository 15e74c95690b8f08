import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { type Env, LIMITS, VirtualWorld } from "../env/index.ts";
import { DialLimiter } from "./dial-limiter.ts";

/** Dials that run until the test ends them. */
class Bench {
  readonly begun: string[] = [];
  readonly #env: Env;
  readonly #turns: DialLimiter;
  readonly #ends = new Map<string, () => void>();

  constructor(env: Env) {
    this.#env = env;
    this.#turns = new DialLimiter(env);
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#env.after(ms, resolve));
  }

  dial(peer: string, options: { isSecond?: boolean; isAnswered?: boolean; signal?: AbortSignal } = {}): Promise<void> {
    const { isSecond, isAnswered = true, signal = new AbortController().signal } = options;
    return this.#turns.run({ peer, protocol: "test/1", isSecond, signal }, (onAnswer) => {
      this.begun.push(peer);
      if (isAnswered) onAnswer();
      return new Promise((resolve) => this.#ends.set(peer, resolve));
    });
  }

  async end(peer: string): Promise<void> {
    this.#ends.get(peer)?.();
    await this.pass(1);
  }
}

function inVirtualTime(story: (bench: Bench) => Promise<void>): () => Promise<void> {
  const world = new VirtualWorld({ seed: 1 });
  return () => world.run(() => story(new Bench(world.env("node"))));
}

const names = (count: number, prefix = "peer"): string[] => Array.from({ length: count }, (_, i) => `${prefix} ${i}`);

test(
  "limits concurrent dials, and starts two more after each fast one",
  inVirtualTime(async (bench) => {
    const all = names(20);
    for (const peer of all) void bench.dial(peer);
    await bench.pass(1);
    deepEqual(bench.begun, all.slice(0, LIMITS.dialsAtOnceMin));
    await bench.end("peer 0");
    deepEqual(bench.begun, all.slice(0, LIMITS.dialsAtOnceMin + 2));
  }),
);

test(
  "a slow dial frees its slot, but does not raise the limit",
  inVirtualTime(async (bench) => {
    for (const peer of names(40)) void bench.dial(peer);
    await bench.pass(999);
    equal(bench.begun.length, LIMITS.dialsAtOnceMin);
    await bench.pass(10);
    equal(bench.begun.length, 2 * LIMITS.dialsAtOnceMin);
  }),
);

test(
  "unresponsive peers delay other dials only briefly",
  inVirtualTime(async (bench) => {
    for (const peer of names(2 * LIMITS.dialsAtOnceMin, "dead")) void bench.dial(peer, { isAnswered: false });
    void bench.dial("alive");
    await bench.pass(510);
    equal(bench.begun.includes("alive"), true);
  }),
);

test(
  "dials that the peer also makes have a lower limit, and block no others",
  inVirtualTime(async (bench) => {
    for (const peer of names(10, "second")) void bench.dial(peer, { isSecond: true });
    for (const peer of names(3, "first")) void bench.dial(peer);
    await bench.pass(1);
    deepEqual(bench.begun, [...names(2, "second"), ...names(3, "first")]);
  }),
);

test(
  "a dial that the peer also makes starts however many others wait",
  inVirtualTime(async (bench) => {
    for (const peer of names(200, "silent")) void bench.dial(peer);
    void bench.dial("one that cannot reach us", { isSecond: true });
    await bench.pass(1);
    equal(bench.begun.includes("one that cannot reach us"), true);
  }),
);

test(
  "an aborted dial leaves the queue, and the next one starts",
  inVirtualTime(async (bench) => {
    for (const peer of names(LIMITS.dialsAtOnceMin)) void bench.dial(peer);
    const controller = new AbortController();
    const left = bench.dial("left", { signal: controller.signal });
    void bench.dial("next");
    controller.abort(new Error("no longer wanted"));
    await rejects(left, /no longer wanted/);
    await bench.end("peer 0");
    equal(bench.begun.includes("left"), false);
    equal(bench.begun.includes("next"), true);
  }),
);
