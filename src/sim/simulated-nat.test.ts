import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { DialError, type Transport } from "../transport/index.ts";
import { Simulation } from "./simulation.ts";

const PRIVATE = "192.168.1.2:7000";

test("only nodes behind the same NAT can dial a node, and a private address means a different node behind each", async () => {
  const simulation = new Simulation({ seed: 1 });
  const transports = new Map<string, Transport>();
  simulation.onTransport = ({ name }, transport) => transports.set(name, transport);
  const dial = async (from: string, address: string): Promise<string | undefined> => {
    const signal = new AbortController().signal;
    try {
      const connection = await transports.get(from)?.dial({ id: undefined, addresses: [address] }, "none", { signal });
      return connection?.remoteId;
    } catch (error) {
      // No node supports this protocol, so a refusal shows that one answered.
      return error instanceof DialError ? error.failure : undefined;
    }
  };
  await simulation.world.run(async () => {
    const open = await simulation.addNode("open");
    const ada = await simulation.addNode("ada", {}, { nat: "home", privateAddress: PRIVATE });
    await simulation.addNode("bob", {}, { nat: "home" });
    const cyd = await simulation.addNode("cyd", {}, { nat: "office", privateAddress: PRIVATE });
    deepEqual(cyd.network.status().addresses, [PRIVATE]);
    ada.crash({ silent: true });
    const dials = [dial("cyd", open.address), dial("cyd", PRIVATE), dial("bob", PRIVATE), dial("open", cyd.address)];
    deepEqual(await Promise.all(dials), ["alpn-refused", "alpn-refused", "unreachable", "unreachable"]);
    await ada.restart();
    equal(await dial("bob", PRIVATE), "alpn-refused");
    equal(await dial("open", PRIVATE), "unreachable");
    cyd.nat = undefined;
    equal(await dial("open", PRIVATE), "alpn-refused");
  });
});
