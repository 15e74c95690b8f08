// The order book as a replicated state machine. It knows nothing about HTTP, and has no code for retries or live updates.
import { command, defineMachine, Rejection } from "mosaik";
import { z } from "zod";
import { Book, type Fill, Order } from "../exchange/book.ts";

const OPEN_ORDERS_MAX = 1_000;
/** The state is in memory, so it keeps only the latest orders. To keep all of them, copy them into SQLite. */
const LISTED_ORDERS_MAX = 10_000;

export const NewOrder = Order.omit({ id: true }).extend({ trader: z.string().regex(/^\w{1,40}$/) });
type PlacedOrder = z.output<typeof NewOrder> & { id: number; fills: Fill[] };

interface State {
  lastId: number;
  open: Order[];
  /** By id. The ids have no gaps. */
  placed: Map<number, PlacedOrder>;
}

export const OrderBook = defineMachine("order-book", {
  idempotency: { keepMs: 60 * 60_000 },
  state: (): State => ({ lastId: 0, open: [], placed: new Map() }),
  commands: {
    place: command(NewOrder, (state: State, order) => {
      if (state.open.length >= OPEN_ORDERS_MAX) throw new Rejection("book-full");
      const id = ++state.lastId;
      const { side, price, quantity } = order;
      const placed = { id, ...order, fills: new Book(state.open).place({ id: `${id}`, side, price, quantity }) };
      state.placed.set(id, placed);
      state.placed.delete(id - LISTED_ORDERS_MAX);
      return placed;
    }),
    cancel({ open }, id: number) {
      if (!new Book(open).cancel(`${id}`)) throw new Rejection("not-found");
    },
  },
  queries: {
    order({ placed }, id: number) {
      if (!placed.has(id)) throw new Rejection("not-found");
      return placed.get(id);
    },
    orders: pageOf,
    market(state) {
      const book = new Book(state.open);
      const latest = pageOf(state, { limit: 10 }).orders;
      return { count: state.lastId, bid: book.best("bid"), ask: book.best("ask"), latest };
    },
  },
});

/** Lists orders, newest first. The cursor is an id and not an offset, so new orders do not shift the later pages. */
function pageOf(
  { lastId, placed }: State,
  { before = Infinity, limit }: { before?: number | undefined; limit: number },
) {
  const orders: PlacedOrder[] = [];
  let id = Math.min(lastId, before - 1);
  while (orders.length < limit && placed.has(id)) orders.push(placed.get(id--) as PlacedOrder);
  return { orders, next: placed.has(id) ? id + 1 : undefined };
}
