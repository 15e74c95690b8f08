import { createSocket } from "node:dgram";
import { once } from "node:events";
import { realEnv } from "../../../src/env/index.ts";
import type { Datagrams } from "../../../src/transport/index.ts";
import { SimulatedDht } from "../../sim/stories/simulated-dht.ts";

export interface LoopbackDht {
  /** The value for `bootstrap`. */
  readonly bootstrap: string;
  readonly dht: SimulatedDht;
  close(): void;
}

/** A DHT of one node on a real loopback socket. It knows no other node, so its clients send nothing elsewhere. */
export async function loopbackDht(): Promise<LoopbackDht> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const datagrams: Datagrams = {
    interfaces: () => [],
    async open({ onPacket }) {
      socket.on("message", (bytes, { address, port }) => onPacket(bytes, { host: address, port }));
      return { send: (bytes, { host, port }) => socket.send(bytes, port, host), close: async () => {} };
    },
  };
  const dht = new SimulatedDht({ of: () => datagrams }, realEnv(), 1);
  return { bootstrap: `dht:127.0.0.1:${socket.address().port}`, dht, close: () => socket.close() };
}
