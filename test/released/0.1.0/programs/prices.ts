// A program of the README of version 0.1.0. Later versions must compile and run it.
import { defineStream, Network } from "mosaik";

interface Price {
  symbol: string;
  cents: number;
}
// What is sent, what is received, and what consumers may ask for.
const Prices = defineStream<Price, Price, { symbol: string }>("prices", {
  matches: (price, wanted) => price.symbol === wanted.symbol,
});

await using network = await Network.create("market", { bootstrap: process.env["MOSAIK_BOOTSTRAP"] });

const prices = network.streams.consume(Prices, { criteria: { symbol: "ACME" } });
const producer = network.streams.produce(Prices, { lagging: "drop-oldest" });
await producer.send({ symbol: "ACME", cents: 1_200 }); // waits for a consumer

for await (const { value, from, missed } of prices.messages()) {
  console.log(`${value.cents} from ${from}, ${missed} missed before it`);
  break; // closes the consumer; `receive` takes one and leaves it open
}
