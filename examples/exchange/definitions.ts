// What the programs of the exchange agree on. They find each other by these names, so none needs the address of a particular program.
import { defineQueue, defineService, defineStream } from "mosaik";
import type { Fill, Order } from "./book.ts";

/** From the gateways to the matchers. An order counts only once, so mosaik may repeat the call if a matcher dies. */
export const PlaceOrder = defineService<Order, Fill[]>("place-order", { idempotent: true });

/** From the matchers to settlement, in the group `ledger`. A queue, because no fill may be lost. */
export const Fills = defineQueue<Fill>("fills");

/** From the matchers to the tickers. A stream, because the next prices replace any that were lost. */
export const Prices = defineStream<Record<"bid" | "ask" | "last", number | undefined>>("prices");

/** An order's id starts with its trader, as in `ada/1`. */
export const traderOf = (orderId: string): string => orderId.slice(0, orderId.indexOf("/"));
