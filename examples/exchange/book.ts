// The matching logic: a plain class that knows nothing about replication.
import { Rejection } from "mosaik";
import { z } from "zod";

export const Order = z.object({
  id: z.string().max(100),
  side: z.enum(["bid", "ask"]),
  price: z.number().int().min(1).max(1_000_000),
  quantity: z.number().int().min(1).max(1_000),
});
export type Order = z.output<typeof Order>;
/** A trade between two orders. `bid` and `ask` are their ids. */
export type Fill = Readonly<{ bid: string; ask: string; price: number; quantity: number }>;

export class Book {
  readonly #open: Order[];

  /** The book changes this array in place. */
  constructor(open: Order[] = []) {
    this.#open = open;
  }

  /** The open orders, oldest first. */
  get orders(): readonly Order[] {
    return this.#open;
  }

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

  cancel(id: string): boolean {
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
