// A signal on any `close` ends a producer's wait for a consumer that does not read.
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { defineStream, type Handle, type Network } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { isSettled, SEEDS, within } from "./scenario-kit.ts";

const Blobs = defineStream<Uint8Array>("blobs");
const CLOSED: Record<string, (network: Network, producer: Handle) => Handle> = {
  producer: (_, producer) => producer,
  network: (network) => network,
};

for (const [what, handleOf] of Object.entries(CLOSED)) {
  test(`the signal of the ${what}'s \`close\` ends a flush that an earlier call has started`, () =>
    simulate(async (sim) => {
      const { network } = await sim.node("ada");
      const producer = network.streams.produce(Blobs, { lagging: "wait", maxQueued: 1 });
      network.streams.consume(Blobs);
      await producer.when.subscribed();
      while (await isSettled(sim, producer.send(new Uint8Array(500_000))));
      const flushing = producer.close();
      equal(await isSettled(sim, flushing), false);
      void handleOf(network, producer).close({ signal: AbortSignal.abort() });
      await within(100, sim, flushing);
    }, SEEDS));
}
