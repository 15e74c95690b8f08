import assert from "node:assert/strict";
import { test } from "node:test";
import { type Env, VirtualWorld, whenAborted } from "../env/index.ts";
import { type AddressRaceInit, raceAddresses } from "./address-race.ts";
import { type Address, DialError } from "./types.ts";

/**
 * What an attempt finds at an address: after some time it succeeds or fails, or it stays silent. The connection may be
 * accepted before.
 */
interface Place {
  readonly end: "answers" | "fails" | "silent";
  readonly afterMs?: number;
  readonly takenAfterMs?: number;
}

interface Told {
  readonly end: string;
  readonly ms: number;
  /** Time at which each attempt began. */
  readonly begun: readonly (readonly [Address, number])[];
  readonly discarded: readonly string[];
  readonly aborted: readonly Address[];
}

/** Runs one race over these addresses, and waits for all events that follow it. */
function race(places: Readonly<Record<Address, Place>>, more: Partial<AddressRaceInit<string>> = {}): Promise<Told> {
  const world = new VirtualWorld({ seed: 1 });
  return world.run(async () => {
    const env: Env = world.env("dialler");
    const nowMs = (): number => world.nowUs / 1_000;
    const begun: [Address, number][] = [];
    const discarded: string[] = [];
    const aborted: Address[] = [];
    const attempt = (address: Address, signal: AbortSignal, onAnswer: () => void): Promise<string> =>
      new Promise((resolve, reject) => {
        begun.push([address, nowMs()]);
        whenAborted(signal, () => aborted.push(address));
        const { end, afterMs = 0, takenAfterMs } = places[address] as Place;
        if (takenAfterMs !== undefined) env.after(takenAfterMs, onAnswer);
        if (end === "answers") env.after(afterMs, () => resolve(address));
        if (end === "fails") env.after(afterMs, () => reject(new DialError("unreachable", address)));
        if (end === "silent") whenAborted(signal, reject);
      });
    const result = await raceAddresses<string>({
      env,
      addresses: Object.keys(places),
      signal: new AbortController().signal,
      resolve: (address) => Promise.resolve([address]),
      attempt,
      isFinal: () => false,
      discard: (late) => discarded.push(late),
      ...more,
    }).catch((cause: Error) => cause.message);
    const told = { end: result, ms: nowMs(), begun, discarded, aborted };
    await new Promise<void>((resolve) => void env.after(10_000, resolve));
    return told;
  });
}

test("a silent address costs a quarter of a second, and is left when another has answered", async () => {
  const told = await race({ "10.0.0.1:1": { end: "silent" }, "10.0.0.2:1": { end: "answers", afterMs: 5 } });
  assert.deepEqual([told.end, told.ms], ["10.0.0.2:1", 255]);
  assert.deepEqual(told.aborted, ["10.0.0.1:1"]);
});

test("a failure starts the next attempt immediately, and all failures are reported", async () => {
  const told = await race({ "10.0.0.1:1": { end: "fails", afterMs: 3 }, "10.0.0.2:1": { end: "fails", afterMs: 4 } });
  assert.deepEqual(told.begun, [
    ["10.0.0.1:1", 0],
    ["10.0.0.2:1", 3],
  ]);
  assert.equal(told.end, "10.0.0.1:1; 10.0.0.2:1");
});

test("one that took the connection has time for its handshake", async () => {
  const busy = { end: "answers", takenAfterMs: 2, afterMs: 900 } as const;
  const told = await race({ "10.0.0.1:1": busy, "10.0.0.2:1": { end: "answers" } });
  assert.deepEqual([told.end, told.begun.length], ["10.0.0.1:1", 1]);
});

test("the slower of two that answer is discarded", async () => {
  const told = await race({
    "10.0.0.1:1": { end: "answers", afterMs: 300 },
    "10.0.0.2:1": { end: "answers", afterMs: 10 },
  });
  assert.equal(told.end, "10.0.0.2:1");
  assert.deepEqual(told.discarded, ["10.0.0.1:1"]);
});

test("families take turns, and the order within each stays", async () => {
  const silent = { end: "silent" } as const;
  const told = await race({
    "10.0.0.1:1": silent,
    "10.0.0.2:1": silent,
    "[2001:db8::1]:1": silent,
    "10.0.0.3:1": { end: "answers" },
  });
  const order = ["10.0.0.1:1", "[2001:db8::1]:1", "10.0.0.2:1", "10.0.0.3:1"];
  assert.deepEqual(
    told.begun.map(([address]) => address),
    order,
  );
});

test("a name that has no answer keeps no other address from being tried", async () => {
  const resolve = (address: Address, signal: AbortSignal): Promise<readonly Address[]> =>
    address === "gone:1"
      ? new Promise((_, reject) => void whenAborted(signal, reject))
      : Promise.resolve(address === "here:1" ? ["10.0.0.1:1", "10.0.0.2:1"] : [address]);
  const places = { "10.0.0.1:1": { end: "fails" }, "10.0.0.2:1": { end: "answers" } } as const;
  const told = await race(places, { addresses: ["gone:1", "here:1"], resolve });
  assert.deepEqual([told.end, told.ms], ["10.0.0.2:1", 0]);
});
