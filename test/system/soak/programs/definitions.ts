// What the soak's service has on top of examples/stock.
import { defineLocks, defineMachine, defineMap, defineService, defineStream } from "mosaik";

export const GATEWAY_TOKEN = "a-token-for-the-clients-of-the-soak";

export const Views = defineMachine("views", {
  state: () => ({ counts: new Map<string, number>() }),
  commands: { add: ({ counts }, page: string) => void counts.set(page, (counts.get(page) ?? 0) + 1) },
  queries: { count: ({ counts }, page: string) => counts.get(page) ?? 0 },
});
export const Quotes = defineService<string, number>("quotes", { idempotent: true });
export const Clicks = defineStream<string>("clicks");
export const Carts = defineMap<string, string>("carts");
export const Checkouts = defineLocks<string>("checkouts");
export const Settings = defineMap<string, number>("settings");
