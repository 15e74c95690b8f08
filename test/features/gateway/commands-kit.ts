import { defineMachine, type Group, Rejection } from "../../../src/index.ts";

/** Records the order of its commands. */
export const Journal = defineMachine("journal", {
  idempotency: { keepMs: 3_600_000 },
  state: () => ({ ids: [] as number[] }),
  commands: {
    push(state, id: number) {
      if (isUnlucky(id)) throw new Rejection("unlucky");
      return state.ids.push(id);
    },
    store: (state, { id }: { id: number; text: string }) => state.ids.push(id),
    print(state, length: number) {
      state.ids.push(length);
      return "x".repeat(length);
    },
    complain(_, length: number) {
      throw new Rejection("no", "x".repeat(length));
    },
    list: (state) => state.ids,
  },
  queries: {
    ids: (state) => state.ids,
    missing() {
      throw new Rejection("missing");
    },
  },
});
export type Journals = Group<typeof Journal>;

export function isUnlucky(id: number): boolean {
  return id % 10 === 7;
}
