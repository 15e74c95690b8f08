import { defineMachine } from "../../../../src/groups/index.ts";

/**
 * The reason why a command throws after it has changed the state.
 *
 * - `always`: its input makes it throw, in every build
 * - `former`: it has a bug that a later release has fixed
 * - `frail`: one member lacks something, such as stack or memory
 */
export type Problem = "always" | "former" | "frail";

/** The properties of a release. */
export interface Release {
  /** Commands with the flaw `former` do not throw. */
  readonly isMended: boolean;
  /** The second version has one more command, and counts the commands that were applied since it is in force. */
  readonly version: 1 | 2;
}

/** The machine as one process runs it. */
export interface Build extends Release {
  /** It has the option `idempotency`. */
  readonly keepsKeys?: boolean;
  /** Called for each `frail` command. True if it throws. */
  readonly isFrail: (input: string) => boolean;
  /** Called for each `note` command. True if it counts for two. */
  readonly isDrifting: () => boolean;
}

/** No key expires in a run. */
export const IDEMPOTENCY = { keepMs: 366 * 86_400_000 };

interface WorkloadState {
  readonly registers: { [key: string]: unknown };
  readonly lists: { [key: string]: unknown[] };
  /** How often each id was counted. */
  readonly counts: { [id: string]: number };
  /** The number of commands that were counted since the second version is in force. */
  late?: number;
  notes?: number;
}

interface Flawed {
  readonly problem?: Problem | undefined;
}

/** The machine that random runs replicate: registers, lists, and a counter of ids that are used once. */
export function workloadMachine({ isMended, isFrail, isDrifting, version, keepsKeys }: Build) {
  const breakDown = (problem: Problem | undefined, input: unknown): void => {
    const isBroken =
      problem === "always" || (problem === "former" && !isMended) || (problem === "frail" && isFrail(`${input}`));
    if (isBroken) throw withoutPaths(new TypeError(`${input} is more than this build can take`));
  };
  const count = (state: WorkloadState, { id, problem }: Flawed & { id: string }, inForce: number): number => {
    const { counts } = state;
    const times = (counts[id] ?? 0) + 1;
    counts[id] = times;
    if (inForce === 2) state.late = (state.late ?? 0) + 1;
    breakDown(problem, id);
    return times;
  };
  const machine = defineMachine("workload", {
    version,
    idempotency: keepsKeys === true ? IDEMPOTENCY : undefined,
    state: (): WorkloadState => ({ registers: {}, lists: {}, counts: {} }),
    commands: {
      write: ({ registers }, { key, value, problem }: Flawed & { key: string; value: number }) => {
        registers[key] = value;
        breakDown(problem, value);
        return null;
      },
      cas: ({ registers }, input: { key: string; expected: number | null; new: number }) => {
        if ((registers[input.key] ?? null) !== input.expected) return false;
        registers[input.key] = input.new;
        return true;
      },
      append: ({ lists }, { key, element, problem }: Flawed & { key: string; element: number }) => {
        lists[key] = [...(lists[key] ?? []), element];
        breakDown(problem, element);
        return null;
      },
      /** @param isTold - the result shows the count, and so the difference, if there is one */
      note: (state, isTold: boolean) => {
        state.notes = (state.notes ?? 0) + (isDrifting() ? 2 : 1);
        return isTold ? state.notes : null;
      },
      count: (state, input: Flawed & { id: string }, context) => count(state, input, context.version),
      ...(version === 2 && {
        countLate: (state: WorkloadState, id: string) => count(state, { id }, 2),
      }),
    },
    queries: {
      register: ({ registers }, key: string) => registers[key] ?? null,
      list: ({ lists }, key: string) => [...(lists[key] ?? [])],
      all: (state) => structuredClone(state),
    },
  });
  return machine;
}

/**
 * A member sends the stack of the error that a command threw. The length of the paths in it would make the history depend on the folder of this
 * repository.
 */
function withoutPaths(error: Error): Error {
  error.stack = `${error.name}: ${error.message}`;
  return error;
}
