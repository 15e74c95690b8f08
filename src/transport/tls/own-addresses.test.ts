import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { mock, test } from "node:test";
import { newIdentity } from "../../../test/features/transport/conformance-kit.ts";
import { realEnv } from "../../env/index.ts";
import { tlsTransport } from "./transport.ts";

const env = realEnv();

function onMachine(interfaces: () => unknown): void {
  // A mock of a mock would be restored to the first mock.
  mock.restoreAll();
  mock.method(os, "networkInterfaces", interfaces);
  syncBuiltinESMExports();
}

const family = { family: "IPv4", internal: false, netmask: "", mac: "", cidr: null };
const portOf = (address: string | undefined): string => `${address}`.split(":").at(-1) ?? "";

test("a process without file descriptors keeps its addresses, and one of two interfaces counts once", async () => {
  const transport = tlsTransport({ env, identity: newIdentity(), listen: "0.0.0.0:0" });
  try {
    onMachine(() => ({ eth0: [{ ...family, address: "10.1.1.1" }], eth1: [{ ...family, address: "10.1.1.1" }] }));
    await transport.listen(["test"], () => {});
    const before = transport.localAddresses;
    assert.deepEqual(before, [`10.1.1.1:${portOf(before[0])}`]);
    onMachine(() => {
      throw new Error("EMFILE");
    });
    transport.refresh();
    assert.deepEqual(transport.localAddresses, before);
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
    await transport.close();
  }
});

test("an address that is gone for one look breaks no connection", async () => {
  const [near, far] = [1, 2].map(() => tlsTransport({ env, identity: newIdentity(), listen: "127.0.0.1:0" }));
  assert.ok(near !== undefined && far !== undefined);
  const loopback = { lo: [{ ...family, address: "127.0.0.1" }] };
  try {
    onMachine(() => loopback);
    await Promise.all([near, far].map((one) => one.listen(["test"], () => {})));
    const signal = new AbortController().signal;
    const connection = await near.dial({ id: undefined, addresses: far.localAddresses }, "test", { signal });
    let isClosed = false;
    const closed = new Promise<Error | undefined>((resolve) => {
      connection.start({ onData: () => {}, onDrain: () => {}, onClose: resolve, onEnd: () => {} } as never);
    });
    onMachine(() => ({}));
    near.refresh();
    onMachine(() => loopback);
    near.refresh();
    void closed.then(() => {
      isClosed = true;
    });
    // Longer than an end needs to arrive.
    await near.dial({ id: undefined, addresses: far.localAddresses }, "test", { signal });
    assert.equal(isClosed, false);
    onMachine(() => ({}));
    near.refresh();
    near.refresh();
    assert.match(String(await closed), /no longer has the address 127\.0\.0\.1/);
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
    await Promise.all([near.close(), far.close()]);
  }
});
