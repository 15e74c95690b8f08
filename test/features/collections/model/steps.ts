/** Generates programs: lists of steps that are plain data. */
import type * as collections from "../../../../src/collections/index.ts";
import fc from "../../../support/property.ts";
import { cell, once } from "./cell.ts";
import { LEASED, SHORT_MS, weighted } from "./inputs.ts";
import type { Choices, ChoicesFor, Kind, Method } from "./kind.ts";
import { list } from "./list.ts";
import { locks } from "./locks.ts";
import { map } from "./map.ts";
import type { Given } from "./model.ts";
import { priorityQueue } from "./priority-queue.ts";
import { set } from "./set.ts";

/** A job queue needs a clock and workers, and a cache evicts, so they have separate models: see `queue.test.ts` and `cache.test.ts`. */
export type KindName =
  | Exclude<Extract<keyof typeof collections, `define${string}`>, "defineQueue" | "defineCache">
  | "secondMap";
export const KINDS: Readonly<Record<KindName, Kind>> = {
  defineMap: map,
  defineSet: set,
  defineCell: cell,
  defineOnce: once,
  defineList: list,
  definePriorityQueue: priorityQueue,
  defineLocks: locks,
  // Only bursts write to it.
  secondMap: map,
};

export interface Target {
  readonly kind: KindName;
  readonly name: string | symbol;
}
/** Each call opens the collection with its own definition, as processes with different settings would. */
export type Call = Target & Readonly<{ args: Given; options: Given; definition: Given }>;
export type Transaction = Readonly<{ calls: readonly Call[]; options: Given; throws: boolean }>;
export type Action = Call | Transaction;
/**
 * Concurrent actions, a pause in which short TTLs expire, or the release of the oldest lock. `retried` actions have to wait and send again. The writes
 * of a `burst` are made in one tick, and must apply in that order.
 */
export type Step =
  | readonly Action[]
  | { readonly retried: readonly Action[] }
  | { readonly burst: readonly Call[] }
  | "pause"
  | "release";

export const TARGETS: readonly Target[] = (Object.keys(KINDS) as KindName[])
  .filter((kind) => kind !== "secondMap")
  .flatMap((kind) => Reflect.ownKeys(KINDS[kind].methods).map((name) => ({ kind, name })));
export const methodOf = ({ kind, name }: Target): Method => Reflect.get(KINDS[kind].methods, name);
export const isWrite = (target: Target): boolean => methodOf(target).type.endsWith("write");
export const fitsTransaction = (target: Target): boolean => ["read", "write"].includes(methodOf(target).type);
export const TRANSACTION: ChoicesFor<collections.CollectionGroup["transaction"]> = LEASED;

/** Plain JavaScript can pass any write the options of its siblings. */
const choicesOf = (target: Target): Choices =>
  isWrite(target)
    ? { ifPosition: ["stale"], ttlMs: [SHORT_MS], leaseMs: [60_000], expiresAt: ["soon"], ...methodOf(target).options }
    : methodOf(target).options;
const singlesOf = (choices: Choices): Given[] =>
  Object.entries(choices).flatMap(([name, values]) => values.map((one) => ({ [name]: one })));

/** Up to two options, because a call with more would hardly ever succeed. */
function optionsOf(choices: Choices, emptyShare: number): fc.Arbitrary<Given> {
  const singles = singlesOf(choices).filter((single) => !Object.values(single).includes("invalid"));
  const one = weighted<Given>([Math.ceil(singles.length * emptyShare) + 1, [{}]], [1, singles]);
  return fc.tuple(one, one).map(([first, second]) => ({ ...first, ...second }));
}

function callOf(target: Target, options = optionsOf(methodOf(target).options, 1.5)): fc.Arbitrary<Call> {
  const definition = optionsOf(KINDS[target.kind].definition, 1);
  return fc.record({ args: methodOf(target).args, options, definition }).map((rest) => ({ ...target, ...rest }));
}

/** Calls that add are the most frequent, so that the collections are seldom empty. */
function anyCall(targets: readonly Target[]): fc.Arbitrary<Call> {
  const weightOf = (target: Target) =>
    /^(set|add|push|increment)$/.test(String(target.name)) ? 6 : methodOf(target).type === "read" ? 1 : 2;
  return fc.oneof(...targets.map((target) => ({ arbitrary: callOf(target), weight: weightOf(target) })));
}

/** Adds a read of the key that a call wrote. It makes a transaction depend on less than a read of the whole collection does. */
function withReadBack(call: Call): Call[] {
  const name = ["entry", "has"].find((read) => read in KINDS[call.kind].methods) ?? "get";
  return isWrite(call) && "key" in call.args
    ? [call, { ...call, name, args: { key: call.args["key"] }, options: {} }]
    : [call];
}

function transactionOf(targets: readonly Target[]): fc.Arbitrary<Transaction> {
  const some = fc.array(anyCall(targets.filter(fitsTransaction)), { minLength: 1, maxLength: 3 });
  const calls = fc.oneof(
    some,
    some.map((all) => all.flatMap(withReadBack)),
  );
  return fc.record({ calls, options: optionsOf(TRANSACTION, 8), throws: weighted([15, [false]], [1, [true]]) });
}

function raceOf(kind: KindName): fc.Arbitrary<Action[]> {
  const targets = TARGETS.filter((target) => target.kind === kind);
  return fc
    .array(fc.oneof(anyCall(targets.filter(isWrite)), transactionOf(targets)), { minLength: 2, maxLength: 4 })
    .map((actions) => actions.map((action, at) => (at === 0 ? action : withoutSchemaForSum(action))));
}

/** Outside a transaction, a map does not validate a sum while an earlier write to the key is pending. */
function withoutSchemaForSum(action: Action): Action {
  if ("calls" in action || action.kind !== "defineMap" || action.name !== "increment") return action;
  const { schema: _, ...definition } = action.definition;
  return { ...action, definition };
}

const race = fc.oneof(...[...new Set(TARGETS.filter(isWrite).map(({ kind }) => kind))].map(raceOf));

const BLIND_WRITES = (["defineMap", "secondMap"] as const)
  .flatMap((kind): Target[] => ["set", "set", "increment", "increment", "delete"].map((name) => ({ kind, name })))
  .concat(
    { kind: "defineSet", name: "add" },
    { kind: "defineSet", name: "delete" },
    { kind: "defineCell", name: "set" },
  );

/** Calls of one method with the same options, as a loop makes them. A few have options that may keep them out of a batch. */
function loopOf(target: Target): fc.Arbitrary<Call[]> {
  const { args, options: declared } = methodOf(target);
  const lifetimes = "ttlMs" in declared ? [{ ttlMs: SHORT_MS }, { ttlMs: 3_600_000 }] : [];
  const options = weighted<Given>([40, [{}]], [12, lifetimes], [1, singlesOf(declared)]);
  // A schema validates the sum that the replica predicts, which does not include the earlier writes of a burst.
  const definition = target.name === "increment" ? fc.constant({}) : optionsOf(KINDS[target.kind].definition, 4);
  return fc
    .tuple(fc.array(args, { minLength: 1, maxLength: 6 }), fc.record({ options, definition }))
    .map(([all, shared]) => all.map((args) => ({ ...target, ...shared, args })));
}

const burst = fc
  .array(fc.oneof(...BLIND_WRITES.map(loopOf)), { minLength: 1, maxLength: 10 })
  .map((loops): Step => ({ burst: loops.flat() }));

const step = fc.oneof(
  { weight: 20, arbitrary: fc.tuple(anyCall(TARGETS)) },
  { weight: 6, arbitrary: fc.tuple(transactionOf(TARGETS)) },
  { weight: 6, arbitrary: race },
  { weight: 6, arbitrary: burst },
  { weight: 2, arbitrary: fc.record({ retried: race }) },
  { weight: 1, arbitrary: fc.constantFrom<Step>("pause", "release") },
);
export const program: fc.Arbitrary<Step[]> = fc.noBias(fc.array(step, { maxLength: 80, size: "max" }));

/** A program that consists mostly of bursts. */
export const bursts: fc.Arbitrary<Step[]> = fc.noBias(
  fc.array(fc.oneof({ weight: 6, arbitrary: burst }, { weight: 1, arbitrary: fc.constant<Step>("pause") }, step), {
    maxLength: 30,
    size: "max",
  }),
);

/** A program that calls every method with every option, inside and outside a transaction, in random order. */
export function sweep(): fc.Arbitrary<Step[]> {
  const steps = TARGETS.flatMap((target) =>
    [{}, { readOnly: true }, ...singlesOf(choicesOf(target))].flatMap((options): fc.Arbitrary<Step>[] => {
      const call = callOf(target, fc.constant(options));
      const inside = call.map((one): Step => [{ calls: [one], options: {}, throws: false }]);
      const isValid = !Object.values(options).includes("invalid");
      return fitsTransaction(target) && isValid ? [fc.tuple(call), inside] : [fc.tuple(call)];
    }),
  );
  const retries = TARGETS.filter(isWrite).map((target) => fc.record({ retried: fc.tuple(callOf(target)) }));
  const transactions = singlesOf(TRANSACTION).map((options) =>
    transactionOf(TARGETS).map((one): Step => [{ ...one, options }]),
  );
  return fc.noBias(
    fc.tuple(...steps, ...retries, ...transactions).chain((all) => fc.shuffledSubarray(all, { minLength: all.length })),
  );
}
