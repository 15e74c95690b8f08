// Settlement moves cash and shares between the traders of each fill. It votes in `ledger`, which holds the queue and the balances.
import { defineMap, Network } from "mosaik";
import { Fills, traderOf } from "./definitions.ts";

const network = await Network.fromEnv("exchange", { nodeName: "settlement" });
const ledger = network.collections.join("ledger");
const cash = ledger.collection(defineMap<string, number>("cash"));
const shares = ledger.collection(defineMap<string, number>("shares"));

ledger.collection(Fills).work(async (job) => {
  const { bid, ask, price, quantity } = job.value;
  const [buyer, seller] = [traderOf(bid), traderOf(ask)];
  // A handler can run twice, but a job finishes only once, in one transaction with these writes.
  await job.finish((on) => {
    on(cash).increment(buyer, -price * quantity);
    on(cash).increment(seller, price * quantity);
    on(shares).increment(buyer, quantity);
    on(shares).increment(seller, -quantity);
  });
  console.log(`${buyer} bought ${quantity} at ${price} from ${seller}`);
});

await ledger.when.online();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void network.close());
console.log("ready");
