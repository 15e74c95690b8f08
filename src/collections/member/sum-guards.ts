import { LIMITS } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import {
  type Add,
  type CollectionsState,
  countIn,
  expiresAtOf,
  KeyedCollection,
  OPERATION_TYPES,
  type Operation,
  type Precondition,
  supersededBy,
  textOfKey,
} from "../state/index.ts";
import type { Request } from "./access-types.ts";

/** The version of the state machine that checks the number at a key. */
export const GUARDS_VERSION = 6;
/** How many increments of one key are in flight. One wrong prediction sends them all to the group's line. */
const IN_FLIGHT_MAX = 512;
/** A line this long gets only one more call for each key, so that increments cannot fill it. */
const LINE_PLACES_MAX = LIMITS.linePlacesMax / 4;

type Failure = Request<unknown>["failure"];
type Contents = Pick<Request<unknown>, "operations" | "preconditions" | "failure">;

/** An increment of a map that has a schema. The check stays in this process. */
export interface CheckedAdd extends Add {
  /** Undefined if the schema allows the sum. */
  readonly checkSum: (before: number) => Failure;
}

export function isCheckedAdd(operation: Operation): operation is CheckedAdd {
  return "checkSum" in operation;
}

/** What one attempt of a request sends in place of its own `preconditions` and `failure`. */
export interface SumGuard extends Pick<Contents, "preconditions" | "failure"> {
  /** Later writes to its keys should wait for its answer. */
  readonly isLast: boolean;
  /** Must be called once the attempt has an answer, or has failed. */
  readonly onAnswered: () => void;
}

/** The number at a key after the attempts in flight. */
interface Prediction {
  readonly collection: string;
  readonly key: Key;
  value: number;
  attempts: number;
}

export interface SumGuardsOptions {
  readonly live: () => CollectionsState | undefined;
  readonly version: () => number;
  readonly wallMs: () => number;
}

/**
 * Keeps increments within their map's schema. Only this process has the schema, so it predicts the number that each
 * increment will find, validates that sum, and has the group check the prediction.
 *
 * A prediction includes the increments in flight, so one process needs no round trip between two of them. After a wrong
 * one, the call waits in the group's line like any contended write, and is predicted again in its turn.
 *
 * For example, with a stock of 1, two sales send "if 1, add -1" and "if 0, fail".
 */
export class SumGuards {
  readonly #options: SumGuardsOptions;
  readonly #predictions = new Map<string, Prediction>();

  constructor(options: SumGuardsOptions) {
    this.#options = options;
  }

  /**
   * Guards an attempt that is about to be sent. Undefined if it needs no guard, or the group cannot check one yet.
   *
   * @param first - with `client`, names the call's place in the line
   */
  guard({ operations, preconditions = [], failure }: Contents, client: number, first: number): SumGuard | undefined {
    if (failure !== undefined || !operations.some(isCheckedAdd)) return undefined;
    if (this.#options.version() < GUARDS_VERSION) return undefined;
    const line = this.#options.live()?.line;
    // Any other attempt in flight is behind this one, so it will be rejected.
    const hasTurn = line?.isFirst(client, first) === true;
    const used = new Map<string, Prediction>();
    const guarded: Precondition[] = [...preconditions];
    let isLast = (line?.size ?? 0) >= LINE_PLACES_MAX;
    for (const { collection, key } of operations.filter(isCheckedAdd)) {
      const id = idOf(collection, key);
      if (used.has(id)) continue;
      const prediction = this.#predictions.get(id) ?? { collection, key, value: 0, attempts: 0 };
      if (prediction.attempts++ === 0 || hasTurn) prediction.value = this.#storedCount(collection, key);
      isLast ||= prediction.attempts >= IN_FLIGHT_MAX;
      this.#predictions.set(id, prediction);
      used.set(id, prediction);
      guarded.push({ type: "number", collection, key, value: prediction.value });
    }
    return {
      preconditions: guarded,
      failure: advance(used, operations),
      isLast: isLast && line?.has(client, first) !== true,
      onAnswered: () => {
        for (const [id, prediction] of used) if (--prediction.attempts === 0) this.#predictions.delete(id);
      },
    };
  }

  #storedCount(name: string, key: Key): number {
    const collection = this.#options.live()?.find(name);
    const entry = collection instanceof KeyedCollection ? collection.entries.get(key) : undefined;
    return entry === undefined || expiresAtOf(entry.lifetime) <= this.#options.wallMs() ? 0 : countIn(entry.value);
  }
}

/** Applies the operations to the predictions, unless the schema rejects one of their sums. */
function advance(predictions: ReadonlyMap<string, Prediction>, operations: readonly Operation[]): Failure {
  const values = new Map<Prediction, number>();
  for (const operation of operations) {
    const key = OPERATION_TYPES.of(operation).keyOf(operation);
    const written = key === undefined ? predictions.values() : [predictions.get(idOf(operation.collection, key))];
    for (const prediction of written) {
      if (prediction?.collection !== operation.collection) continue;
      const before = values.get(prediction) ?? prediction.value;
      const failure = isCheckedAdd(operation) ? operation.checkSum(before) : undefined;
      if (failure !== undefined) return failure;
      values.set(prediction, countAfter(operation, prediction.key, before));
    }
  }
  for (const [prediction, value] of values) prediction.value = value;
  return undefined;
}

function countAfter(operation: Operation, key: Key, before: number): number {
  if ("by" in operation) return before + (operation as Add).by;
  if ("value" in operation) return countIn(operation.value as string);
  const isDeleted = OPERATION_TYPES.of(operation).changes !== "lifetime" && supersededBy(operation)(key);
  return isDeleted ? 0 : before;
}

function idOf(collection: string, key: Key): string {
  return `${collection.length}/${collection}${textOfKey(key)}`;
}
