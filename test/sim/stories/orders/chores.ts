// The work that shares the state machine with the orders: surveys and renewals have timers, and mails report their end.
import { types } from "node:util";
import type { ApplyContext } from "../../../../src/index.ts";
import type { Mosaik } from "./machine.ts";

/** Each is also the name of the command that completes it. */
export type Chore = "survey" | "mailed" | "renew";
/** How often each chore's command has run, by the chore's id. */
export type ChoreState = { chores: Record<Chore, Map<string, number>> };

export interface ChoreHooks {
  /** The commands that throw in this build. */
  readonly bugs: readonly Chore[];
  /** Called on every replica that has to rebuild its state. */
  onThrow(): void;
}

const INVOICE = "x".repeat(1_000);

export function choreQueuesOf({ defineQueue }: Mosaik) {
  return { Mails: defineQueue<string>("mails"), Invoices: defineQueue<string>("invoices") };
}

export function choreCommandsOf(api: Mosaik, hooks: ChoreHooks) {
  const { Mails, Invoices } = choreQueuesOf(api);
  const complete = (chore: Chore, state: ChoreState, id: string): void => {
    state.chores[chore].set(id, (state.chores[chore].get(id) ?? 0) + 1);
    // A trial run on proxies would spare the rebuild, and copy the state instead. That takes about as long, but it is
    // synchronous, so virtual time cannot pass during it.
    if (!hooks.bugs.includes(chore) || types.isProxy(state)) return;
    hooks.onThrow();
    throw new TypeError(`\`${chore}\` has a bug`);
  };
  return {
    /** The timers are all due at the same time. */
    startChores(_state: ChoreState, { chore, count }: { chore: Chore; count: number }, context: ApplyContext): void {
      for (let id = 0; id < count; id++) {
        if (chore === "mailed") api.emit(context, Mails, String(id));
        else api.setTimer(context, `${chore}/${id}`, context.timeMs + 500);
      }
    },
    survey: (state: ChoreState, id: string) => complete("survey", state, id),
    mailed: (state: ChoreState, id: string) => complete("mailed", state, id),
    renew(state: ChoreState, id: string, context: ApplyContext): void {
      api.emit(context, Invoices, INVOICE);
      complete("renew", state, id);
    },
  };
}
