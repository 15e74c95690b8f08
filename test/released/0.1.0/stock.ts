import type * as Mosaik from "../../../src/index.ts";

/** Names that the recorded group was made with. */
export const RECORDED = { network: "released", group: "orders", secret: "a secret of sixteen" } as const;

/** The machine of the recorded group, defined with the given build. */
export function stockOf({ defineMachine }: Pick<typeof Mosaik, "defineMachine">) {
  return defineMachine("stock", {
    state: () => ({ stock: new Map<string, number>(), log: [] as { item: string; at: Date }[], total: 0 }),
    commands: {
      add: (state, { item, count }: { item: string; count: number }, { timeMs }) => {
        state.stock.set(item, (state.stock.get(item) ?? 0) + count);
        state.log.push({ item, at: new Date(timeMs) });
        state.total += count;
        return state.total;
      },
    },
    queries: {
      stock: (state) => Object.fromEntries(state.stock),
      entries: (state) => state.log.length,
    },
  });
}

/** What the recorded group holds, and what its last command returned. */
export const RECORDED_STATE = { stock: { apples: 60, pears: 60 }, entries: 30, total: 120 } as const;

export const RECORDED_COMMANDS = Array.from({ length: 30 }, (_, i) => ({
  add: { item: i % 2 === 0 ? "apples" : "pears", count: 4 },
}));

export interface Sale {
  readonly seat: string;
  /** One request lacked it, which halted the group. */
  readonly guest?: { readonly name: string };
}

/** The machine of the halted group, defined with the given build. @param isMended - it looks first whether there is a guest */
export function ticketsOf({ defineMachine }: Pick<typeof Mosaik, "defineMachine">, isMended = false) {
  return defineMachine("tickets", {
    state: () => ({ sold: 0, guests: [] as string[] }),
    commands: {
      sell: (state, { guest }: Sale) => {
        state.sold++;
        state.guests.push(isMended && guest === undefined ? "nobody" : (guest as { name: string }).name);
        return state.sold;
      },
    },
    queries: { all: (state) => state },
  });
}

const saleTo = (name: string): { sell: Sale } => ({ sell: { seat: "1A", guest: { name } } });
/** The one that halts comes third. What was sent with it is in the log as well, and nobody applied it. */
export const HALTED_COMMANDS = {
  before: [saleTo("ada"), saleTo("bob")],
  together: [{ sell: { seat: "1B" } }, saleTo("cyd")],
} as const;
