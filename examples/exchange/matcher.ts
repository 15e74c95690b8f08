// A matcher runs the order book as a replicated state machine. It votes in `book`, and observes `ledger` in order to deliver the fills there.
import { isDeepStrictEqual } from "node:util";
import { defineMachine, deliverJobs, emit, MosaikError, Network, Rejection } from "mosaik";
import { Book, type Fill, type Order } from "./book.ts";
import { Fills, PlaceOrder, Prices } from "./definitions.ts";

/** For this long, an order can be sent again without trading twice. */
const REMEMBER_MS = 60 * 60_000;

interface State {
  open: Order[];
  /** By id, oldest first. */
  recent: Map<string, { order: Order; fills: Fill[]; atMs: number }>;
  lastPrice?: number;
}

const OrderBook = defineMachine("order-book", {
  emits: [Fills],
  state: (): State => ({ open: [], recent: new Map() }),
  commands: {
    place(state, order: Order, context) {
      const isRecent = ({ atMs }: { atMs: number }): boolean => context.timeMs - atMs < REMEMBER_MS;
      const earlier = state.recent.get(order.id);
      if (earlier !== undefined && isRecent(earlier)) {
        if (!isDeepStrictEqual(earlier.order, order)) throw new Rejection("id-in-use");
        return earlier.fills;
      }

      const fills = new Book(state.open).place(order);
      // This comes after the rejections, which must leave the state as it is.
      for (const [id, remembered] of state.recent) {
        if (isRecent(remembered)) break;
        state.recent.delete(id);
      }
      state.recent.set(order.id, { order, fills, atMs: context.timeMs });
      for (const fill of fills) {
        emit(context, Fills, fill); // committed with the order, and becomes exactly one job
        state.lastPrice = fill.price;
      }
      return fills;
    },
  },
  queries: {
    prices({ open, lastPrice }) {
      const book = new Book(open);
      return { bid: book.best("bid"), ask: book.best("ask"), last: lastPrice };
    },
  },
});

const network = await Network.fromEnv("exchange", { nodeName: "matcher" });
const book = network.groups.join("book", { machine: OrderBook });
const ledger = network.collections.join("ledger", { leadership: "observer" });
deliverJobs(book, ledger, Fills);

async function placeOrder(order: Order): Promise<Fill[]> {
  try {
    return (await book.execute({ place: order })).result;
  } catch (error) {
    // A caller sees the reason only if it is a `Rejection`.
    throw MosaikError.is(error, "command-rejected") ? new Rejection(error.details.reason) : error;
  }
}

async function publishPrices({ signal }: { signal: AbortSignal }): Promise<void> {
  await using prices = network.streams.produce(Prices); // closes when this node stops leading
  while (!signal.aborted) {
    prices.trySend((await book.query("prices", { signal })).result);
    await network.clock.sleep(1_000, { signal });
  }
}

// Not `network.when.ready()`, which also waits for the ledger. Trading continues while settlement is down.
await book.when.online();
network.services.serve(PlaceOrder, placeOrder);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void network.close());
console.log("ready");
await book.whileLeader(publishPrices, { onError: console.error });
