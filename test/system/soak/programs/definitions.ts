// What the soak's service has on top of examples/stock.
import {
  defineLocks,
  defineMachine,
  defineMap,
  defineQueue,
  defineService,
  defineStream,
  emit,
  setTimer,
} from "mosaik";

export const GATEWAY_TOKEN = "a-token-for-the-clients-of-the-soak";
/** See `--steady` in main.ts. */
export const IS_STEADY = process.env["SOAK_STEADY"] === "true";

const REMINDER_MS = 500;
/** Long enough for a crash, an election and the leases of a job and its report, on a slow host. */
const OVERDUE_MS = 120_000;

/** The reminders that wait for one step, with the time since which they do, and how many have taken that step. */
const newStep = () => ({ waiting: new Map<string, number>(), done: 0 });

export const Reminders = defineQueue<string>("reminders", { keepDoneMs: 0 });
/** A reminder is a timer, which emits a job, whose end comes back as a command. */
export const Views = defineMachine("views", {
  emits: [Reminders],
  onTimer: (id) => ({ send: id }),
  state: () => ({ counts: new Map<string, number>(), timers: newStep(), outcomes: newStep(), timeMs: 0 }),
  commands: {
    add({ counts }, page: string, context) {
      counts.set(page, (counts.get(page) ?? 0) + 1);
      // The next view replaces this timer, which must free its memory.
      setTimer(context, `idle/${page}`, context.timeMs + 3_600_000);
    },
    remind(state, _: null, context) {
      state.timeMs = context.timeMs;
      state.timers.waiting.set(`${context.position}`, context.timeMs);
      setTimer(context, `${context.position}`, context.timeMs + REMINDER_MS);
    },
    send({ timers, outcomes }, id: string, context) {
      if (!timers.waiting.delete(id)) return;
      timers.done++;
      outcomes.waiting.set(id, context.timeMs);
      emit(context, Reminders, id);
    },
    sent({ outcomes }, id: string) {
      if (outcomes.waiting.delete(id)) outcomes.done++;
    },
  },
  queries: {
    count: ({ counts }, page: string) => counts.get(page) ?? 0,
    reminders({ timers, outcomes, timeMs }) {
      const countsOf = ({ waiting, done }: typeof timers) => ({
        ok: done,
        failed: [...waiting.values()].filter((sinceMs) => timeMs - sinceMs > OVERDUE_MS).length,
      });
      return { timers: countsOf(timers), outcomes: countsOf(outcomes) };
    },
  },
});
export const Quotes = defineService<string, number>("quotes", { idempotent: true });
export const Clicks = defineStream<string>("clicks");
export const Carts = defineMap<string, string>("carts");
export const Checkouts = defineLocks<string>("checkouts");
export const Settings = defineMap<string, number>("settings");
