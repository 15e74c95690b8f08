import { RunViolation } from "../../invariants/index.ts";

type Kind = "charge" | "refund";

/** A payment provider. It knows a repeated request only by its key, and no restore rolls it back. */
export class Provider {
  /** The orders whose card is declined. */
  readonly badCards = new Set<string>();
  /** Each order's key, and its receipt unless the request was declined. */
  readonly #requests = { charge: new Map<string, Request>(), refund: new Map<string, Request>() };
  readonly #keys = new Set<string>();
  readonly #fail: (violation: Error) => void;

  constructor(fail: (violation: Error) => void) {
    this.#fail = fail;
  }

  /** A refund also blocks a charge that arrives after it. @returns the receipt, or undefined if the request is declined */
  request(kind: Kind, order: string, key: string): string | undefined {
    const first = this.#requests[kind].get(order);
    if (first?.key === key) {
      first.count++;
      return first.receipt;
    }
    if (first !== undefined) this.#fail(new RunViolation("paid-once", `${order} got a second ${kind}, with a new key`));
    if (this.#keys.has(key)) this.#fail(new RunViolation("paid-once", `the ${kind} of ${order} has a used key`));
    this.#keys.add(key);
    const isDeclined = kind === "charge" && (this.badCards.has(order) || this.#requests.refund.has(order));
    const receipt = isDeclined ? undefined : `receipt-${this.#keys.size}`;
    this.#requests[kind].set(order, { key, receipt, count: 1 });
    return receipt;
  }

  receiptOf(kind: Kind, order: string): string | undefined {
    return this.#requests[kind].get(order)?.receipt;
  }

  countOf(kind: Kind, order: string): number {
    return this.#requests[kind].get(order)?.count ?? 0;
  }
}

interface Request {
  readonly key: string;
  readonly receipt: string | undefined;
  count: number;
}
