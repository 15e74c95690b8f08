import { setTimeout as sleep } from "node:timers/promises";
import { type CollectionGroup, defineList, defineLocks, defineMap, type Lease, type On } from "mosaik";

export interface Order {
  customer: string;
  item: string;
  count: number;
  state: "ordered" | "shipped" | "cancelled";
}

/** The shop's stock, orders and journal, replicated on all nodes. */
export class Shop {
  readonly #group: CollectionGroup;
  readonly #locks;
  readonly stock;
  readonly orders;
  /** The last 100 order changes. */
  readonly journal;

  constructor(group: CollectionGroup) {
    this.#group = group;
    this.#locks = group.collection(defineLocks("shipping"));
    this.stock = group.collection(defineMap<string, number>("stock"));
    this.orders = group.collection(defineMap<string, Order>("orders"));
    this.journal = group.collection(defineList<Order & { id: string }>("journal", { maxLength: 100 }));
  }

  /**
   * Places an order and reserves its stock atomically. The caller chooses the id, so it is safe to retry when the
   * outcome is unknown. Returns `undefined` if there is not enough stock.
   */
  async order(id: string, { customer, item, count }: Omit<Order, "state">): Promise<Order | undefined> {
    const { result } = await this.#group.transaction((on) => {
      const known = this.orders.get(id);
      const left = (this.stock.get(item) ?? 0) - count;
      if (known !== undefined || left < 0) return known;
      const order: Order = { customer, item, count, state: "ordered" };
      on(this.stock).set(item, left);
      return this.#write(on, id, order);
    });
    return result;
  }

  /** Cancels an order and returns its items to stock. Does nothing if it is already cancelled or shipped. */
  async cancel(id: string): Promise<Order | undefined> {
    const { result } = await this.#group.transaction((on) => {
      const order = this.orders.get(id);
      if (order?.state !== "ordered") return order;
      on(this.stock).increment(order.item, order.count);
      return this.#write(on, id, { ...order, state: "cancelled" });
    });
    return result;
  }

  /** Packs an order under a lock, so that only one node works on it at a time. */
  async ship(id: string, signal: AbortSignal): Promise<Order | undefined> {
    return this.#locks.run(id, (lease) => this.#pack(id, lease), { signal });
  }

  async #pack(id: string, lease: Lease): Promise<Order | undefined> {
    await this.#group.sync(); // catch up with the previous lock holder's writes
    if (this.orders.get(id)?.state === "ordered") await sleep(2_000, undefined, { signal: lease.signal });
    const { result } = await this.#group.transaction((on) => {
      const order = this.orders.get(id);
      // The order may have been cancelled during packing.
      if (order?.state !== "ordered") return order;
      return this.#write(on, id, { ...order, state: "shipped" }, lease);
    });
    return result;
  }

  /** @param lease - the transaction fails if this lock is lost */
  #write(on: On, id: string, order: Order, lease?: Lease): Order {
    on(this.orders).set(id, order, { lease });
    on(this.journal).push({ id, ...order });
    return order;
  }
}
