import { built } from "./measure.mjs";

const ENTRIES = 1_000;

/** A node to inspect, with a group of five, ten collections and a stream. */
export class Inspected {
  constructor({ bootstrap }) {
    this.bootstrap = bootstrap;
  }

  async start() {
    const { Network, defineMap, defineStream } = await built("index.js");
    const options = { listen: "127.0.0.1:0", bootstrap: this.bootstrap, logger: false };
    this.network = await Network.create("bench", options);
    const group = this.network.collections.join("shop", { expect: 5 });
    this.maps = Array.from({ length: 10 }, (_, number) => group.collection(defineMap(`map-${number}`)));
    const Prices = defineStream("prices");
    this.network.streams.produce(Prices);
    this.network.streams.consume(Prices);
  }

  address() {
    return this.network.status().addresses[0];
  }

  ready() {
    return this.network.when.ready();
  }

  async fill() {
    for (const map of this.maps) {
      await map.setMany(Array.from({ length: ENTRIES }, (_, number) => [`key-${number}`, number]));
    }
  }
}
