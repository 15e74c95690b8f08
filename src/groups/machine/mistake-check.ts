// Three mistakes corrupt a plain state without an error. Running a command on copies of the state exposes them:
//
// | The command                                | What differs afterwards                                     |
// |--------------------------------------------|-------------------------------------------------------------|
// | changes the state, then throws a Rejection | its copy, and one on which it did not run                   |
// | stores a value such as `randomUUID()`      | any two copies                                              |
// | changes an object that is in two places    | a copy that shares the object, and one as a restart gives   |
//
// A query that changes the state, as with `state.list.sort()`, is found in the same way.
import { isRejection } from "../../env/index.ts";
import { smallCopyOf } from "./plain/plain-copy.ts";
import { findDifference } from "./plain/plain-difference.ts";

/** A larger state is not checked. A check of this many values takes a few milliseconds. */
const STATE_VALUES_MAX = 10_000;
/** The checks of a command end once their states add up to this many values. */
const COMMAND_VALUES_MAX = 50_000;
/** What a smaller state counts as, so no command is checked more than 500 times. */
const STATE_VALUES_MIN = 100;
/** A command may have added values. */
const COMPARED_VALUES_MAX = 4 * STATE_VALUES_MAX;

/**
 * Runs the command on a copy of the state.
 *
 * @returns its messages and timers
 */
export type RunOnCopy = (copy: object) => readonly unknown[];

/** A copy of the state after a command. */
interface Run {
  readonly state: object;
  readonly ending: "applied" | "rejected" | "threw";
  readonly effects: readonly unknown[];
}

/** Checks the first runs of each command or query, and every run of one that has failed a check. */
export class MistakeCheck {
  /** The values that the checks of each name have used. */
  readonly #used = new Map<string, number>();
  readonly #faulty = new Set<string>();
  /** The state is too large, or is not plain data. */
  #hasEnded = false;

  isDue(name: string): boolean {
    return !this.#hasEnded && (this.#used.get(name) ?? 0) < COMMAND_VALUES_MAX;
  }

  /** Returns the error that the command must fail with, if any. Leaves the state as it is. */
  check(name: string, state: object, runOn: RunOnCopy): TypeError | undefined {
    return this.#checkCopy(name, state, (restarted) => findMistake(state, restarted, runOn));
  }

  /** Like `check`, for a query. */
  checkQuery(name: string, state: object, runOn: (copy: object) => unknown): TypeError | undefined {
    return this.#checkCopy(name, state, (copy) => {
      run(copy, () => [runOn(copy)]);
      const changed = findDifference(copy, state, "state", COMPARED_VALUES_MAX);
      return changed && `changed ${changed}, which a query must not do: work on a copy, as in \`[...list].sort()\``;
    });
  }

  #checkCopy(name: string, state: object, find: (restarted: object) => string | undefined): TypeError | undefined {
    const restarted = smallCopyOf(state, STATE_VALUES_MAX, "split");
    if (restarted === undefined) {
      this.#hasEnded = true;
      return undefined;
    }
    const mistake = find(restarted.copy);
    if (mistake !== undefined) this.#faulty.add(name);
    const used = (this.#used.get(name) ?? 0) + Math.max(restarted.values, STATE_VALUES_MIN);
    this.#used.set(name, this.#faulty.has(name) ? 0 : used);
    return mistake === undefined ? undefined : new TypeError(`\`${name}\` ${mistake}`);
  }
}

/** @param restarted - a copy in which no object is in two places */
function findMistake(state: object, restarted: object, runOn: RunOnCopy): string | undefined {
  // This copy is no larger than `restarted`.
  const runOnEqualCopy = (): Run => run(smallCopyOf(state, STATE_VALUES_MAX, "shared")?.copy as object, runOn);
  const first = runOnEqualCopy();
  // The real run reports that error.
  if (first.ending === "threw") return undefined;
  if (first.ending === "rejected") {
    const changed = findDifference(first.state, restarted, "state", COMPARED_VALUES_MAX);
    return (
      changed &&
      `changed ${changed} before it threw a \`Rejection\`, which must have no effect: throw before changing anything, or return a result instead`
    );
  }
  const afterRestart = differenceOf(first, run(restarted, runOn));
  if (afterRestart === undefined) return undefined;
  const afterRepeat = differenceOf(first, runOnEqualCopy());
  return afterRepeat === undefined
    ? `depends on an object that is stored in two places, which a restart turns into two objects, so ${afterRestart} would differ: store it once, and its id or a copy in the other place`
    : `is not deterministic, because ${afterRepeat} differed between two runs: pass values such as \`randomUUID()\` in the command's input`;
}

function run(state: object, runOn: RunOnCopy): Run {
  try {
    return { state, ending: "applied", effects: runOn(state) };
  } catch (cause) {
    return { state, ending: isRejection(cause) ? "rejected" : "threw", effects: [] };
  }
}

function differenceOf(one: Run, other: Run): string | undefined {
  if (one.ending !== other.ending) return "its outcome";
  const inEffects = findDifference(one.effects, other.effects, "effects", COMPARED_VALUES_MAX);
  return (
    findDifference(one.state, other.state, "state", COMPARED_VALUES_MAX) ?? (inEffects && "its messages or timers")
  );
}
