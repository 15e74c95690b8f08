import { types } from "node:util";
import { badOption, checkBoolean } from "../../env/index.ts";

/** The option with which commands continue during a snapshot. */
export interface SnapshotOption {
  /**
   * Lets commands continue while a snapshot is written. You can add or remove it without a new `version`. Test it with
   * `checkMachine`. Default: false.
   *
   * - With a plain state, keep the records in `Map`s, and keep no reference to them outside the state. Do not use
   *   `Map.prototype.get.call`.
   * - With a class or a custom `snapshot`, that function must return a copy that later commands do not change, or
   *   they apply twice after a restart. So copy each record that commands change in place. It cannot be a generator.
   */
  readonly concurrentSnapshots?: boolean | undefined;
}

/** Follows each recommendation of the option, because a mistake stores a wrong snapshot without any error. */
export const CONCURRENT_SNAPSHOTS_CONDITION =
  "With that option, a class's or custom `snapshot` must return a copy that later commands do not change, and commands must keep no reference to a record outside the state. Otherwise snapshots are wrong, so test it with `checkMachine` first";

/** A state as it was at one moment, which can be read while commands change the live one. */
export interface CapturedState {
  /** The chunks of its snapshot, to be read once. */
  readonly chunks: Iterable<unknown>;
  /** Stands for the result of `plainState`, if the state machine has that. */
  readonly plainState?: object;
  /** Why the state could not be kept as it was, from the start or later. It cannot be read then. */
  readonly abortReason: string | undefined;
  /** Must be called, even if nothing was read. Idempotent. */
  release(): void;
}

/**
 * @param snapshot - the application's function, or `false` if the state machine has no snapshots
 * @throws `bad-option`
 */
export function checkConcurrentSnapshots({ concurrentSnapshots = false }: SnapshotOption, snapshot: unknown): boolean {
  checkBoolean("concurrentSnapshots", concurrentSnapshots);
  if (!concurrentSnapshots) return false;
  if (snapshot === false) throw badOption("concurrentSnapshots", "requires a state machine with snapshots");
  if (!types.isGeneratorFunction(snapshot)) return true;
  const fix = "in a plain function, return a copy that later commands do not change, and test it with `checkMachine`";
  throw badOption(
    "snapshot",
    `cannot be a generator with \`concurrentSnapshots\`, because it would see later commands: ${fix}`,
  );
}

/** Calls a `snapshot` that captures its state. If it throws, reading the chunks does, as for any other snapshot. */
export function captureByCalling(snapshot: () => Iterable<unknown>): CapturedState {
  const fixed = { abortReason: undefined, release: () => {} };
  try {
    // An iterable may capture its state only when it is asked for its iterator.
    const iterator = snapshot()[Symbol.iterator]();
    return { ...fixed, chunks: { [Symbol.iterator]: () => iterator } };
  } catch (cause) {
    const fail = (): never => {
      throw cause;
    };
    return { ...fixed, chunks: { [Symbol.iterator]: fail } };
  }
}
