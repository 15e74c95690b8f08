// An order book as a replicated state machine: orders arrive on one stream, a plain class matches them, and fills leave on another.
//
//   node --import tsx examples/order-book.ts [TRADER]
//
// For a second member, set MOSAIK_EXPECT=2 for both. Start one with `--serve` and MOSAIK_LISTEN, and pass that address to the other in MOSAIK_BOOTSTRAP.
import { randomUUID } from "node:crypto";
import { command, defineMachine, defineStream, MosaikError, Network } from "mosaik";
import { Book, type Fill, Order } from "./exchange/book.ts";

const OrderBook = defineMachine("order-book", {
  state: () => new Book(),
  commands: {
    place: command(Order, (book, order) => book.place(order)),
    cancel: (book, id: string) => book.cancel(id),
  },
  queries: { top: (book) => ({ bid: book.best("bid"), ask: book.best("ask") }) },
  // A class is not plain data. Without these two, the log would grow forever and the group could not be backed up.
  snapshot: (book) => book.orders,
  restore: (orders) => new Book([...orders]),
});

// Streams deliver at most once, so a crash, a failover or a lost connection can drop an order or a fill. Only the book is replicated. A client that
// needs an acknowledgement calls `book.execute` instead.
const Orders = defineStream("orders", { schema: Order });
/** `position` is that of the command that caused the fill. Together with the two order ids, it identifies the fill. */
const Fills = defineStream<Fill & { readonly position: number }>("fills");

const network = await Network.fromEnv("exchange");
const book = network.groups.join("eth-usdc", { machine: OrderBook });

/** Places incoming orders in the book. */
async function placeOrders(signal: AbortSignal): Promise<void> {
  // An abort ends the loop but leaves the consumer open, so without `using`, traders would keep sending to a previous leader.
  await using orders = network.streams.consume(Orders);
  for await (const { value: order, missed } of orders.messages({ signal })) {
    if (missed > 0) console.warn(`${missed} orders were lost`);
    try {
      await book.execute({ place: order });
    } catch (error) {
      if (!MosaikError.is(error)) throw error;
      if (error.code === "command-rejected") console.log(`order ${order.id} rejected: ${error.details.reason}`);
      else console.warn(`order ${order.id} may be lost: ${error.message}`);
    }
  }
}

/** Publishes the fills of committed orders. Matching never waits for a subscriber: fills that no consumer can take are dropped. */
async function publishFills(signal: AbortSignal): Promise<void> {
  await using producer = network.streams.produce(Fills, { onlineWhen: { minimumOf: 0 }, lagging: "drop-oldest" });
  for await (const entry of book.watch({ signal })) {
    const { position } = entry;
    if (entry.type === "reset") console.warn("some fills were not published");
    else if (entry.name === "place") await producer.sendMany(entry.result.map((fill) => ({ ...fill, position })));
  }
}

/** Only the leader uses the streams, because every member would get every order and see every fill. */
async function runExchange(): Promise<void> {
  await book.whileLeader(
    async ({ signal }) => {
      // After a strong query, all earlier commands are applied. So `watch` sees neither the log replay of a restart nor the previous leader's fills.
      await book.query("top", { consistency: "strong", signal });
      await Promise.all([publishFills(signal), placeOrders(signal)]);
    },
    { onError: console.error },
  );
}

/** A trader, whose name makes its order ids unique. Sending orders and receiving fills needs only the streams, so it works on any node. */
async function trade(name: string): Promise<void> {
  const fills = network.streams.consume(Fills);
  await fills.when.subscribed();
  await network.streams.produce(Orders).sendMany([
    { id: `${name}-1`, side: "ask", price: 101, quantity: 5 },
    { id: `${name}-2`, side: "ask", price: 100, quantity: 5 },
    { id: `${name}-2`, side: "ask", price: 100, quantity: 5 },
    { id: `${name}-3`, side: "bid", price: 101, quantity: 8 },
  ]);

  let unfilled = 8;
  for await (const { bid, ask, quantity, price } of fills) {
    console.log(`order ${bid} bought ${quantity} at ${price} from order ${ask}`);
    if (bid === `${name}-3`) unfilled -= quantity;
    if (unfilled === 0) break;
  }

  // A member can also execute commands directly, and gets their results.
  const order: Order = { id: `${name}-4`, side: "bid", price: 99, quantity: 10 };
  const { result } = await book.executeMany([{ cancel: `${name}-1` }, { place: order }]);
  console.log(`cancelled: ${result[0]}; fills: ${result[1].length}; top:`, (await book.query("top")).result);
  await network.close();
}

process.once("SIGTERM", () => void network.close());
const [argument = randomUUID().slice(0, 8)] = process.argv.slice(2);
await Promise.all([runExchange(), argument === "--serve" ? undefined : trade(argument)]);
