import { defineMachine, Network } from "../../../src/index.ts";

// A service with a data directory, which the tests operate from outside. Its parent gives it orders.

/** An order, and the answer to it. */
export interface Order {
  readonly call: "ready" | "add" | "all" | "leader" | "lost" | "voters";
  readonly text?: string;
}

const [nodeName = "", dataDir, bootstrap, expect = "1"] = process.argv.slice(2);
const Texts = defineMachine("texts", {
  state: () => ({ texts: [] as string[] }),
  commands: { add: (state, text: string) => state.texts.push(text) },
  queries: { all: (state) => state.texts },
});

const network = await Network.create("shop", {
  ...{ nodeName, bootstrap, listen: "127.0.0.1:0" },
  dataDir: dataDir || undefined,
  logger: {
    debug() {},
    info() {},
    warn: (_fields: object, message: string) => process.send?.({ warning: message }),
    error: (_fields: object, message: string) => process.send?.({ warning: message }),
  },
});
const orders = network.groups.join("orders", { expect: Number(expect), machine: Texts });

async function obey({ call, text = "" }: Order): Promise<unknown> {
  switch (call) {
    case "ready":
      await network.when.ready();
      return network.status().addresses[0];
    case "add":
      return (await orders.execute({ add: text })).position;
    case "all":
      return (await orders.query("all", { consistency: "weak" })).result;
    case "leader":
      return orders.isLeader;
    case "lost":
      return orders.when.noQuorum();
    case "voters":
      return orders.voters;
  }
}

// The parent may have been killed.
process.on("disconnect", () => process.exit());
process.on("message", (order: Order) => {
  obey(order).then(
    (value) => process.send?.({ value }),
    (error: Error) => process.send?.({ error: error.message }),
  );
});
process.send?.({ value: network.status().addresses[0] });
