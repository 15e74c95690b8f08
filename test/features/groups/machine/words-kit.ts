import { defineMachine } from "../../../../src/groups/index.ts";

type Counts = Record<string, number>;
interface State {
  counts: Counts;
  byLength: Map<number, Counts>;
  inputs: object[];
}

export const bare = <T extends object>(fields: T): T => Object.assign(Object.create(null), fields);

function increment(counts: Counts, word: string): number {
  counts[word] = (counts[word] ?? 0) + 1;
  return counts[word];
}

/** Counts words in objects without a prototype, and has none at its root. */
export const wordsParts = {
  state: (): State => bare({ counts: bare({}), byLength: new Map(), inputs: [] }),
  commands: {
    count({ counts, byLength }: State, word: string): [number, number] {
      const sameLength = byLength.get(word.length) ?? bare({});
      byLength.set(word.length, sameLength);
      return [increment(counts, word), increment(sameLength, word)];
    },
    keep: ({ inputs }: State, input: object) => void inputs.push(input),
    fail({ counts }: State, word: string): void {
      increment(counts, word);
      throw new Error("a bug after the change");
    },
  },
  queries: { all: (state: State) => state },
};
export const Words = defineMachine("words", wordsParts);
