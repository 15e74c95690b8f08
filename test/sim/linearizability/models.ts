import type { Operation } from "./history.ts";

/** A sequential specification. States are texts, so that they can be compared and stored. */
export interface Model {
  readonly initial: string;
  /** The state after the operation. Undefined if the operation is impossible in this state with this output. */
  step(state: string, operation: Operation): string | undefined;
}

/** The model of one key, and the operations that it must explain. Or the reason why no order can explain them. */
export type Prepared =
  | { readonly model: Model; readonly operations: readonly Operation[] }
  | { readonly impossible: string };

/** @param operations - the operations of one key */
export function prepare(operations: readonly Operation[]): Prepared {
  const sure = operations.filter(({ outcome, op }) => outcome === "ok" || (outcome === "unknown" && op !== "read"));
  const isList = sure.some(({ op, output }) => op === "append" || (op === "read" && Array.isArray(output)));
  return isList ? prepareList(sure) : { model: REGISTER, operations: mergeUnseenWrites(sure) };
}

/** The input of a `cas`. */
interface Swap {
  readonly expected: unknown;
  readonly new: unknown;
}

const text = (value: unknown): string => JSON.stringify(value ?? null);

const REGISTER: Model = {
  initial: "null",
  step(state, { op, input, output, outcome }) {
    if (op === "read") return text(output) === state ? state : undefined;
    if (op === "write") return text(input);
    if (op !== "cas") return undefined;
    const { expected, new: next } = input as Swap;
    const matches = text(expected) === state;
    // An unknown `cas` matters only if it succeeds. A failed one is as if it never happened.
    if (outcome === "unknown") return matches ? text(next) : undefined;
    return matches === output ? (matches ? text(next) : state) : undefined;
  },
};

const UNSEEN = "a value that no client saw";

/**
 * Simplifies the unknown writes whose value no client read or expected. Such a write can only explain a failed `cas`, so it is left out if there is
 * none that it could affect. The others all get the same value, which lets the search treat them as interchangeable.
 */
function mergeUnseenWrites(operations: readonly Operation[]): readonly Operation[] {
  const seen = new Set<string>();
  const missed = new Set<string>();
  for (const { op, input, output, outcome } of operations) {
    if (op === "read") seen.add(text(output));
    if (op === "cas") seen.add(text((input as Swap).expected));
    if (op === "cas" && outcome === "ok" && output === false) missed.add(text((input as Swap).expected));
  }
  return operations.flatMap((operation): readonly Operation[] => {
    const { op, input, outcome } = operation;
    if (outcome === "ok" || seen.has(text(op === "cas" ? (input as Swap).new : input))) return [operation];
    if (op !== "cas") return missed.size > 0 ? [{ ...operation, input: UNSEEN }] : [];
    const { expected } = input as Swap;
    return missed.has(text(expected)) ? [{ ...operation, input: { expected, new: UNSEEN } }] : [];
  });
}

/**
 * Prepares the operations on a list. Lists only grow, so all reads must be prefixes of the longest one. That read gives the order of appends, so the
 * state is just a length. A search over whole lists becomes one over numbers.
 */
function prepareList(operations: readonly Operation[]): Prepared {
  const reads = operations.filter(({ op, outcome }) => op === "read" && outcome === "ok");
  const lists = reads.map(({ output }) => (Array.isArray(output) ? output : []).map(text));
  const longest = lists.reduce((best, list) => (list.length > best.length ? list : best), [] as string[]);
  for (const list of lists) {
    const at = list.findIndex((element, i) => element !== longest[i]);
    if (at >= 0) return { impossible: `two reads disagree about element ${at}: ${list[at]} and ${longest[at]}` };
  }
  const positions = new Map(longest.map((element, i) => [element, i]));
  if (positions.size < longest.length) return { impossible: `an element is twice in the list: ${twice(longest)}` };
  const appended = new Set(operations.filter(({ op }) => op === "append").map(({ input }) => text(input)));
  const phantom = longest.find((element) => !appended.has(element));
  if (phantom !== undefined) return { impossible: `nobody appended ${phantom}` };
  return {
    model: listModel(positions),
    // An unknown append that no read shows can be left out, since anything may follow the last read.
    operations: operations.filter(({ outcome, input }) => outcome === "ok" || positions.has(text(input))),
  };
}

function listModel(positions: ReadonlyMap<string, number>): Model {
  return {
    initial: "0",
    step(state, { op, input, output }) {
      const length = Number(state);
      if (op === "read") return (output as readonly unknown[] | null)?.length === length ? state : undefined;
      if (op !== "append") return undefined;
      const position = positions.get(text(input));
      // An element that is not in the longest list can only follow all elements that are.
      const fits = position === undefined ? length >= positions.size : position === length;
      return fits ? String(length + 1) : undefined;
    },
  };
}

function twice(elements: readonly string[]): string | undefined {
  return elements.find((element, i) => elements.indexOf(element) !== i);
}
