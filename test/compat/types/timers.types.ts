// What the compiler must accept and refuse for `onTimer`. Checked by tsc; nothing here runs.
import { type ApplyContext, defineClassMachine, defineMachine, setTimer } from "../../../src/index.ts";

const state = () => ({ ids: new Set<string>() });

defineMachine("functions", {
  onTimer: (id) => (id === "sweep" ? "sweep" : { timeOut: id }),
  state,
  commands: {
    place: (_state, id: string, context) => setTimer(context, id, context.timeMs + 1_000),
    timeOut: ({ ids }, id: string) => ids.delete(id),
    sweep: ({ ids }) => ids.clear(),
  },
});

defineMachine("misspelled", {
  // @ts-expect-error: there is no such command
  onTimer: (id) => ({ timeout: id }),
  state,
  commands: { timeOut: ({ ids }, id: string) => ids.delete(id) },
});

defineMachine("wrong-input", {
  // @ts-expect-error: the command takes a number
  onTimer: (id) => ({ timeOut: id }),
  state,
  commands: { timeOut: ({ ids }, id: number) => ids.delete(`${id}`) },
});

class Orders {
  apply(_command: { type: "place" | "timeOut"; id: string }, _context: ApplyContext): void {}
  query(): number {
    return 0;
  }
}

defineClassMachine("class", () => new Orders(), {
  commands: "unnamed",
  onTimer: (id) => ({ type: "timeOut", id }) as const,
});
defineClassMachine("class", () => new Orders(), {
  commands: "unnamed",
  // @ts-expect-error: there is no such command
  onTimer: (id) => ({ type: "ring", id }) as const,
});
