// Sends orders to examples/exchange, and derives from the replies what its ledger must hold.
import { deepEqual, equal } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Fill } from "../../../examples/exchange/book.ts";
import { until } from "./recipe-processes.ts";

const ORDER_INTERVAL_MS = 200;
const REPLY_MS_MAX = 30_000;

export type Balances = Record<"cash" | "shares", Record<string, number>>;

/** Each order has a different trader, so a lost fill and a repeated one cannot cancel out. */
export class Traders {
  /** The fills of each acknowledged order, by its number. */
  readonly acknowledged: Fill[][] = [];
  /** The number of requests for which a gateway's call to the matchers failed. */
  failedCalls = 0;
  readonly #firstPort: number;

  constructor(firstPort: number) {
    this.#firstPort = firstPort;
  }

  async put(id: string, order: object, gateway = 0): Promise<{ status: number; body: string }> {
    const response = await fetch(`http://127.0.0.1:${this.#firstPort + gateway}/orders/${id}`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(order),
      signal: AbortSignal.timeout(REPLY_MS_MAX),
    });
    return { status: response.status, body: await response.text() };
  }

  /** Sends an order to both gateways concurrently, and retries each request until it is acknowledged. */
  async place(number: number, signal?: AbortSignal): Promise<Fill[]> {
    const order = { side: number % 2 === 0 ? "bid" : "ask", price: 98 + (number % 5), quantity: 1 + (number % 3) };
    const replies: Fill[][] = [];
    const send = (gateway: number) =>
      until(async () => {
        signal?.throwIfAborted();
        const reply = await this.put(`trader-${number}/1`, order, gateway++ % 2).catch(() => undefined);
        if (reply?.body.includes("Send it again")) this.failedCalls++;
        if (reply === undefined || reply.status === 503) return false;
        equal(reply.status, 200, reply.body);
        replies.push(JSON.parse(reply.body).fills);
        return true;
      });
    await Promise.all([send(0), send(1)]);
    deepEqual(replies[0], replies[1]);
    return replies[0] as Fill[];
  }

  async tradeDuring(work: () => Promise<void>): Promise<void> {
    const failure = new AbortController();
    let isDone = false;
    const trade = async (): Promise<void> => {
      while (!isDone) {
        this.acknowledged.push(await this.place(this.acknowledged.length, failure.signal));
        await sleep(ORDER_INTERVAL_MS);
      }
    };
    await Promise.all([trade(), work().then(() => (isDone = true))]).finally(() => failure.abort());
  }

  async untilMoreFills(): Promise<void> {
    const before = this.acknowledged.length;
    await until(async () => this.acknowledged.slice(before).flat().length >= 3);
  }
}

export function balancesAfter(fills: readonly Fill[]): Balances {
  const { cash, shares }: Balances = { cash: {}, shares: {} };
  const buy = (id: string, quantity: number, price: number): void => {
    const [trader = ""] = id.split("/");
    cash[trader] = (cash[trader] ?? 0) - quantity * price;
    shares[trader] = (shares[trader] ?? 0) + quantity;
  };
  for (const { bid, ask, price, quantity } of fills) {
    buy(bid, quantity, price);
    buy(ask, -quantity, price);
  }
  return { cash, shares };
}
