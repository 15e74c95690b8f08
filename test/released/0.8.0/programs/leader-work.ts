// Written against version 0.8.0, with the upgrade step of 0.13.0 for `addedCommands`. Later versions must compile and run it unchanged.
import { defineClassMachine, defineQueue, Network } from "mosaik";

class Till {
  cents = 0;

  apply({ type, cents }: { type: "sell" | "refund"; cents: number }) {
    this.cents += type === "sell" ? cents : -cents;
  }
  query(_: null) {
    return this.cents;
  }
}

class Refund {
  cents = 200;
}

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const machine = defineClassMachine("till", () => new Till(), { commands: ["sell", "refund"] });
const till = network.groups.join("till", { machine });
const refunds = network.collections.join("jobs").collection(defineQueue<Refund>("refunds"));
await till.execute({ type: "sell", cents: 1_200 });

const errors: unknown[] = [];
const leading = till.whileLeader(
  async () => {
    if (errors.length === 0) throw new Error("the bank is down");
    await refunds.add(new Refund());
  },
  { onError: (error) => errors.push(error) },
);
const refund = await new Promise<Refund>((resolve) => {
  refunds.work(({ value }) => resolve(value));
});
await till.execute({ type: "refund", cents: refund.cents });
console.log(`${errors.length} error, refund as ${refund.constructor.name}, ${(await till.query(null)).result} left`);
await network.close();
await leading;
