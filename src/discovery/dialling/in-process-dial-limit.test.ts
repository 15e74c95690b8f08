import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { DialGate } from "./in-process-dial-limit.ts";

const HERE = "127.0.0.1:7000";

/** A gate with this many dials to one address. The test ends them. */
function busyGate(count: number, address: string) {
  const gate = new DialGate();
  const leave = gate.open([HERE]);
  const controller = new AbortController();
  const ends: (() => void)[] = [];
  const dials = Array.from({ length: count }, () =>
    gate.run(
      { id: undefined, addresses: [address] },
      controller.signal,
      () => new Promise<void>((end) => ends.push(end)),
    ),
  );
  return { gate, controller, ends, dials, leave };
}

test("16 dials among the nodes of a process are in flight; the next starts when one ends", async () => {
  const { ends } = busyGate(20, HERE);
  await turn();
  assert.equal(ends.length, 16);
  ends[0]?.();
  ends[1]?.();
  await turn();
  assert.equal(ends.length, 18);
});

test("dials to other processes do not wait", async () => {
  const { ends } = busyGate(100, "127.0.0.1:7001");
  await turn();
  assert.equal(ends.length, 100);
});

test("a process on another host may advertise the same loopback address", async () => {
  const gate = new DialGate();
  gate.open(["10.0.0.1:7000", HERE]);
  let begun = 0;
  for (let host = 2; host < 42; host++) {
    const peer = { id: undefined, addresses: [`10.0.0.${host}:7000`, HERE] };
    void gate.run(peer, new AbortController().signal, () => {
      begun++;
      return new Promise(() => {});
    });
  }
  await turn();
  assert.equal(begun, 40);
});

test("a caller that aborts while waiting never dials, and takes no slot", async () => {
  const { gate, controller, ends, dials } = busyGate(17, HERE);
  controller.abort(new Error("closed"));
  await assert.rejects(dials[16] as Promise<void>, /closed/);
  for (const end of ends) end();
  await turn();
  assert.equal(ends.length, 16);
  const { signal } = new AbortController();
  assert.equal(await gate.run({ id: undefined, addresses: [HERE] }, signal, async () => "linked"), "linked");
});
