import { defineStream, Network, type NetworkOptions, type Producer } from "../../../src/index.ts";

// Nodes in a separate process, with a producer or consumers each. Their parent tells them to send, asks for statistics, and tells them to close.
// Then nothing may keep the process alive.

export interface StreamProcessOptions {
  readonly nodes: number;
  readonly network: NetworkOptions;
  /** The number of values that each node sends when it is told to. Undefined: the nodes only consume. */
  readonly produces: number | undefined;
  /** The number of consumers on each node. */
  readonly consumers: number;
}

/** The figures of one consumer. */
export interface Stats {
  readonly received: number;
  readonly missed: number;
  readonly isOrdered: boolean;
  readonly last: number;
}

const Parcels = defineStream<{ number: number; pad?: Uint8Array }>("parcels");
const options = JSON.parse(process.argv[2] as string) as StreamProcessOptions;
const networks = await Promise.all(
  Array.from({ length: options.nodes }, () => Network.create("e2e streams", { logger: false, ...options.network })),
);
const producers: Producer<{ number: number }>[] = [];
const stats: { -readonly [Name in keyof Stats]: Stats[Name] }[] = [];

for (const network of networks) {
  if (options.produces !== undefined) {
    producers.push(network.streams.produce(Parcels, { lagging: "wait" }));
  }
  for (let i = 0; i < options.consumers; i++) {
    const own = { received: 0, missed: 0, isOrdered: true, last: 0 };
    stats.push(own);
    const consumer = network.streams.consume(Parcels);
    void (async () => {
      for await (const { value, missed } of consumer.messages()) {
        own.isOrdered &&= value.number > own.last;
        own.last = value.number;
        own.received++;
        own.missed += missed;
      }
    })();
  }
}

process.on("message", async (message) => {
  if (message === "figures") process.send?.(stats);
  if (message === "send") {
    const values = Array.from({ length: options.produces ?? 0 }, (_, i) => ({ number: i + 1 }));
    for (const producer of producers) void producer.sendMany(values);
  }
  if (message !== "close") return;
  await Promise.all(networks.map((network) => network.close()));
  process.disconnect();
});
process.send?.("up");
