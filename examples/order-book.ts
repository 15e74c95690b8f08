// An order book as a replicated state machine: orders arrive on one stream, a plain class matches them, and fills leave on another.
//
//   node --import tsx examples/order-book.ts
import { command, defineMachine, defineStream, MosaikError, Network, Rejection } from "mosaik";
import { z } from "zod";

const Order = z.object({
  id: z.number().int(),
  side: z.enum(["bid", "ask"]),
  price: z.number().int(),
  quantity: z.number().int().positive(),
});
type Order = z.output<typeof Order>;
type Fill = Readonly<{ bid: number; ask: number; price: number; quantity: number }>;

/** The matching logic. The state machine below is a thin wrapper around it. */
class Book {
  readonly #open: Order[] = [];

  place(taker: Order): Fill[] {
    if (this.#open.some(({ id }) => id === taker.id)) throw new Rejection("duplicate-order", { id: taker.id });
    const fills: Fill[] = [];
    let left = taker.quantity;
    for (const maker of this.#crossing(taker)) {
      const quantity = Math.min(left, maker.quantity);
      const [bid, ask] = taker.side === "bid" ? [taker.id, maker.id] : [maker.id, taker.id];
      fills.push({ bid, ask, price: maker.price, quantity });
      maker.quantity -= quantity;
      if (maker.quantity === 0) this.cancel(maker.id);
      left -= quantity;
      if (left === 0) return fills;
    }
    this.#open.push({ ...taker, quantity: left });
    return fills;
  }

  cancel(id: number): boolean {
    const index = this.#open.findIndex((order) => order.id === id);
    return index >= 0 && this.#open.splice(index, 1).length === 1;
  }

  best(side: Order["side"]): number | undefined {
    const prices = this.#open.filter((order) => order.side === side).map(({ price }) => price);
    return prices.sort((a, b) => (side === "bid" ? b - a : a - b))[0];
  }

  /** Returns the opposite side's orders that match this one, best price first, and oldest first at the same price. */
  #crossing({ side, price }: Order): Order[] {
    return this.#open
      .filter((maker) => maker.side !== side && (side === "bid" ? maker.price <= price : maker.price >= price))
      .sort((a, b) => (side === "bid" ? a.price - b.price : b.price - a.price));
  }
}

const OrderBook = defineMachine("order-book", {
  state: () => new Book(),
  commands: {
    place: command(Order, (book, order) => book.place(order)),
    cancel: (book, id: number) => book.cancel(id),
  },
  queries: { top: (book) => ({ bid: book.best("bid"), ask: book.best("ask") }) },
});

// Streams deliver at most once, so a crash or a lost connection can drop an order or a fill. Only the book is replicated. A client that needs an
// acknowledgement calls `book.execute` instead.
const Orders = defineStream("orders", { schema: Order });
const Fills = defineStream<Fill>("fills");

const network = await Network.fromEnv("exchange");
const book = network.groups.join("eth-usdc", { machine: OrderBook, expect: 1 });

/** Places incoming orders in the book. Run it on one node, because every consumer of a stream gets every order. */
async function placeOrders(): Promise<void> {
  for await (const { value: order, missed } of network.streams.consume(Orders).messages()) {
    if (missed > 0) console.warn(`${missed} orders were lost`);
    try {
      await book.execute({ place: order });
    } catch (error) {
      if (!MosaikError.is(error, "command-rejected")) throw error;
      console.log(`order ${order.id} rejected: ${error.details.reason}`);
    }
  }
}

/** Publishes the fills of committed orders. Matching never waits for a subscriber: fills that no consumer can take are dropped. */
async function publishFills(): Promise<void> {
  const producer = network.streams.produce(Fills, { onlineWhen: { minimumOf: 0 }, lagging: "drop-oldest" });
  for await (const entry of book.watch()) {
    if (entry.type === "reset") console.warn("some fills were not published");
    else if (entry.name === "place") await producer.sendMany(entry.result);
  }
}

const exchange = Promise.all([placeOrders(), publishFills()]);

// A trader. It needs only the two streams, so it could run on any node of the network.
const fills = network.streams.consume(Fills);
await fills.when.subscribed();
await network.streams.produce(Orders).sendMany([
  { id: 1, side: "ask", price: 101, quantity: 5 },
  { id: 2, side: "ask", price: 100, quantity: 5 },
  { id: 2, side: "ask", price: 100, quantity: 5 },
  { id: 3, side: "bid", price: 101, quantity: 8 },
]);

let unfilled = 8;
for await (const { bid, ask, quantity, price } of fills) {
  console.log(`order ${bid} bought ${quantity} at ${price} from order ${ask}`);
  unfilled -= quantity;
  if (unfilled === 0) break;
}

// Commands that are executed directly return their results.
const { result } = await book.executeMany([{ cancel: 1 }, { place: { id: 4, side: "bid", price: 99, quantity: 10 } }]);
console.log(`cancelled: ${result[0]}; fills: ${result[1].length}; top:`, (await book.query("top")).result);

await network.close();
await exchange;
