// The state machines whose stores and histories were recorded. A function's arguments turn the recorded build into a later one.
import { defineClassMachine, defineMachine, Rejection } from "../../../src/index.ts";

type Seats = { sold: Map<number, { cents: number; at: Date; code: number }>; discount?: number };

/** Plain state, with a migration and a field that a command deletes. */
export function seatsMachine(price = 1_200, addedFields: object = {}) {
  return defineMachine("seats", {
    version: 2,
    state: (): Seats => ({ sold: new Map(), discount: 200, ...addedFields }),
    migrations: {
      2: (state: Seats) => {
        for (const sale of state.sold.values()) sale.cents *= 100;
      },
    },
    commands: {
      sell(state, seat: number, { timeMs, random }) {
        if (state.sold.has(seat)) throw new Rejection("sold", { seat });
        state.sold.set(seat, { cents: price - (state.discount ?? 0), at: new Date(timeMs), code: random() });
        delete state.discount;
      },
    },
    queries: {
      fields: (state) => Object.keys(state).sort(),
      prices: (state) => [...state.sold.values()].map(({ cents }) => cents),
    },
  });
}

/** A class with custom snapshots and an added command. */
export function tillMachine(price = 1_200) {
  class Till {
    cents = 0;

    apply({ type }: { type: "sell" | "refund" }) {
      this.cents += type === "sell" ? price : -price;
    }
    query(_: null) {
      return this.cents;
    }
    snapshot() {
      return [{ cents: this.cents }];
    }
    restore(chunks: Iterable<unknown>) {
      Object.assign(this, ...chunks);
    }
  }
  return defineClassMachine("till", () => new Till(), { commands: ["sell", "refund"] });
}
