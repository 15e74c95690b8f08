/** The worlds in which the conformance tests run. */
import { strict as assert } from "node:assert";
import { createServer, type Server } from "node:net";
import { type Env, type Random, realEnv } from "../../../src/env/index.ts";
import { MemoryNetwork, type NetworkConditions, type Transport, tlsTransport } from "../../../src/transport/index.ts";
import type { TransportBench } from "./conformance-kit.ts";

export function makeTlsBench(): TransportBench {
  const env = realEnv();
  const transports: Transport[] = [];
  const servers: Server[] = [];
  const listen = async (server: Server): Promise<string> => {
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const bound = server.address();
    return `127.0.0.1:${typeof bound === "object" && bound !== null ? bound.port : 0}`;
  };
  return {
    env,
    make(identity, address) {
      const transport = tlsTransport({ env, identity, listen: address });
      transports.push(transport);
      return transport;
    },
    async nobody() {
      const server = createServer();
      const address = await listen(server);
      await new Promise((resolve) => server.close(resolve));
      return address;
    },
    async mute() {
      const server = createServer((socket) => socket.on("error", () => {}));
      servers.push(server);
      return listen(server);
    },
    run: (story) => story(),
    async close() {
      await Promise.all(transports.map((transport) => transport.close()));
      for (const server of servers) server.close();
    },
  };
}

/** A network that delays bytes by up to 3 ms and cuts them anywhere. */
export function choppy(random: Random): NetworkConditions {
  return {
    delayUs: () => random.below(3_000),
    cutAt: (_from, _to, length) => (random.below(4) === 0 ? 1 + random.below(length) : length),
  };
}

export interface MemoryBench extends TransportBench {
  readonly network: MemoryNetwork;
}

export function memoryBench(
  env: Env,
  run: (story: () => Promise<void>) => Promise<void>,
  conditions: NetworkConditions = {},
  envOf: (address: string) => Env = () => env,
): MemoryBench {
  const transports: Transport[] = [];
  const network = new MemoryNetwork({
    conditions: {
      ...conditions,
      isBlocked: (from, to) => to === "mute:1" || conditions.isBlocked?.(from, to) === true,
    },
  });
  return {
    env,
    network,
    make(identity, address = `node:${transports.length + 1}`) {
      const transport = network.transport({ env: envOf(address), identity, address });
      transports.push(transport);
      return transport;
    },
    nobody: async () => "nobody:1",
    mute: async () => "mute:1",
    run: (story) =>
      run(async () => {
        await story();
        await Promise.all(transports.map((transport) => transport.close()));
      }),
    close: async () => assert.equal(network.connectionCount, 0, "nothing is left"),
  };
}
