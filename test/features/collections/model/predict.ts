/** The rules that all kinds share: options, conditions, limits and transactions. */
import { isDeepStrictEqual } from "node:util";
import type { Key } from "../../../../src/collections/index.ts";
import { LIMITS } from "../../../../src/env/index.ts";
import { LIFETIME } from "./inputs.ts";
import { type Given, type Item, isSelected, type Model } from "./model.ts";
import { type Action, type Call, isWrite, KINDS, type KindName, methodOf, type Transaction } from "./steps.ts";

export type Models = Record<KindName, Model>;
export type Outcome = Readonly<{ result: unknown; position?: number } | { error: string }>;

/** What `ifPosition` compares: the position of the call's key, or else of the whole collection. */
export function positionFor(model: Model, { args }: Call): number {
  return "key" in args ? (model.fork().find(args["key"] as Key)?.position ?? 0) : model.changedAt;
}

function optionErrors(options: Given): string[] {
  const lifetimes = Object.keys(options).filter((name) => name in LIFETIME);
  const isBad = Object.values(options).includes("invalid") || lifetimes.length > 1;
  return [...(isBad ? ["bad-option"] : []), ...(options["signal"] === "aborted" ? ["aborted"] : [])];
}

/** Tries a call on a copy of the model. `unmet` has the errors of conditions that do not hold. */
function attempt(before: Model, call: Call, position: number) {
  const { type, options: declared, implied, expect } = methodOf(call);
  const model = before.fork(position, { ...call.definition, ...call.options });
  const result = expect(model, call.args);
  model.errors.push(...optionErrors(call.options));
  if (model.bytes > LIMITS.commandBytesMax) model.reject("too-large");
  if (call.options["readOnly"] && (isWrite(call) || type === "lock")) model.reject("bad-option");
  // An option that the types do not offer works or is rejected. A lifetime can only work on an entry that the call writes.
  const foreign = Object.keys(call.options).filter((name) => !(name in declared) && name !== "readOnly");
  const hasLifetime = model.items.some((item) => item.lifetime && !before.items.includes(item));
  if (foreign.some((name) => name in LIFETIME) && !hasLifetime) model.reject("bad-option");
  const conditions = [call.options["ifPosition"], implied?.["ifPosition"]];
  const isMoved = conditions.some((at) => typeof at === "number" && at !== positionFor(before, call));
  const unmet = call.options["lease"] === "released" ? ["lease-lost"] : isMoved ? ["condition-failed"] : [];
  return { model, result, unmet, mayReject: foreign.length > 0 };
}

function predictCall(models: Models, call: Call, actual: Outcome, position: number): Outcome {
  const method = methodOf(call);
  const { model, result, unmet, mayReject } = attempt(models[call.kind], call, position);
  if (mayReject && isDeepStrictEqual(actual, { error: "bad-option" })) return actual;
  const resolved = (result: unknown): Outcome => (isWrite(call) ? { result, position } : { result });
  const failures: Outcome[] = model.errors.map((error) => ({ error }));
  for (const error of unmet)
    failures.push(error === "condition-failed" && "otherwise" in method ? resolved(method.otherwise) : { error });
  if (failures.length > 0) return oneOf(failures, actual);
  models[call.kind] = model;
  return resolved(method.type === "watch" ? eventsOf(call.kind, model, result as Item[]) : result);
}

function predictTransaction(
  models: Models,
  { calls, options, throws }: Transaction,
  actual: Outcome,
  position: number,
): Outcome {
  const draft = { ...models };
  const errors = [
    ...optionErrors(options),
    ...(throws ? ["thrown"] : []),
    ...(options["lease"] === "released" ? ["lease-lost"] : []),
  ];
  const reads: unknown[] = [];
  let bytes = 0;
  for (const call of calls) {
    const { model, result, unmet, mayReject } = attempt(draft[call.kind], call, position);
    if (mayReject && isDeepStrictEqual(actual, { error: "bad-option" })) return actual;
    errors.push(...model.errors, ...unmet);
    draft[call.kind] = model;
    bytes += model.bytes;
    if (!isWrite(call)) reads.push(result);
  }
  if (bytes > LIMITS.commandBytesMax) errors.push("too-large");
  if (errors.length > 0)
    return oneOf(
      errors.map((error) => ({ error })),
      actual,
    );
  Object.assign(models, draft);
  return { result: comparableReads(calls, reads), position };
}

/** Removes the positions that a transaction reads after its own writes, because they are provisional. */
export function comparableReads(calls: readonly Call[], results: readonly unknown[]): unknown[] {
  return calls
    .filter((call) => !isWrite(call))
    .map((read, at) => {
      const result = results[at];
      if (!calls.slice(0, calls.indexOf(read)).some((call) => isWrite(call) && call.kind === read.kind)) return result;
      if (read.name === "changedAt") return result !== 0;
      return read.name === "entry" && result ? { ...result, position: undefined } : result;
    });
}

const oneOf = (allowed: readonly Outcome[], actual: Outcome): Outcome =>
  allowed.find((one) => isDeepStrictEqual(one, actual)) ?? (allowed[0] as Outcome);

/** Applies an action to the models and returns its expected outcome. `actual` supplies the position, and picks among allowed errors. */
export function predict(models: Models, action: Action, actual: Outcome): Outcome {
  const position = ("position" in actual ? actual.position : undefined) ?? Number.POSITIVE_INFINITY;
  return "calls" in action
    ? predictTransaction(models, action, actual, position)
    : predictCall(models, action, actual, position);
}

/** The events that the open subscription reports for these changes. */
export function eventsOf(kind: KindName, { watch }: Model, changes: readonly Item[]): unknown[] {
  const where = watch?.["where"] as ((key: unknown) => boolean) | undefined;
  const wanted =
    watch === undefined ? [] : changes.filter((item) => isSelected(item, watch) && (where?.(item.key) ?? true));
  return comparable(
    wanted.map((change) => KINDS[kind].eventOf?.({ isDelete: false, isExpired: false, index: 0, ...change })),
  );
}

/** Removes what the model cannot know: the positions of expiries and of list events, and the order among different keys. */
export function comparable(events: readonly unknown[]): unknown[] {
  const keyOf = (event: unknown) => `${typeof Object(event).key} ${Object(event).key}`;
  const known = events.map((event) => {
    const { position: _, ...rest } = Object(event);
    return rest.isExpired || ("type" in rest && !("key" in rest)) ? rest : event;
  });
  return known.sort((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)));
}
