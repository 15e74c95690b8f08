/** Runs a program on the follower of a two-node group, and compares each step with the model. */
import { deepEqual, equal, fail, ok, throws } from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import type * as collections from "../../../../src/collections/index.ts";
import { MosaikError, type Subscription } from "../../../../src/env/index.ts";
import { DELETE } from "../../../../src/index.ts";
import * as builds from "../../../compat/builds/builds.ts";
import { Nodes } from "../../../support/groups/nodes.ts";
import { AHEAD_MS, CODEC, expand, LIFETIME, mutate, observe, SHORT_MS } from "./inputs.ts";
import type { Caller } from "./kind.ts";
import { type Given, Model } from "./model.ts";
import { comparable, comparableReads, eventsOf, type Models, type Outcome, positionFor, predict } from "./predict.ts";
import {
  type Action,
  type Call,
  isWrite,
  KINDS,
  type KindName,
  methodOf,
  type Step,
  type Target,
  type Transaction,
} from "./steps.ts";

const NAMES = Object.keys(KINDS) as KindName[];
const byKind = <T>(of: (kind: KindName) => T, kinds = NAMES) =>
  Object.fromEntries(kinds.map((kind) => [kind, of(kind)])) as Record<KindName, T>;
/** A call that has not returned after so long is waiting for a lock or a value. */
const PATIENCE_MS = 20;

/** The calls that have reached the product. */
export const covered = new Set<string>();
export const labelOf = ({ kind, name }: Target, isInside: boolean, option = ""): string =>
  `${kind} ${String(name)}(${option})${isInside ? " in a transaction" : ""}`;

/** The code of the node that makes the calls, and of its leader. */
export type Cast = Readonly<Record<"follower" | "leader", builds.Build>>;

export async function run(steps: readonly Step[], hasCodec: boolean, seed: number, cast: Cast): Promise<void> {
  const nodes = new Nodes(seed);
  await nodes.world.run(async () => {
    const start = (name: string, { createNode, memoryStorageFactory }: builds.Build) =>
      nodes.start(name, { create: createNode, storage: memoryStorageFactory(nodes.world.env(name)) });
    const networks = [await start("ada", cast.follower), await start("bob", cast.leader)] as const;
    const groups = networks.map((network) => network.collections.join("shop", { expect: 2 }));
    await Promise.all(groups.map((group) => group.when.online()));
    const [group, leader] = groups as [Group, Group];
    await leader.transferLeadership(networks[1].peerId);
    const guard = group.collection(builds.defineLocks("guard"));
    const released = await guard.acquire("key");
    await released.release();
    const words = { released, held: await guard.acquire("key"), aborted: AbortSignal.abort(new Error("aborted")) };
    const checked = new Run(
      nodes,
      group,
      leader,
      { self: networks[0].peerId, leases: [], deletion: cast.follower === builds.CURRENT ? DELETE : undefined },
      words,
      hasCodec ? { codec: CODEC } : {},
    );
    for (const step of steps) await checked.step(step);
    await checked.close();
    await nodes.closeAll();
  });
}

type Group = collections.CollectionGroup;

class Run {
  readonly #models: Models = byKind(() => new Model());
  readonly #watches = new Map<KindName, { subscription: Subscription<unknown>; events: unknown[] }>();
  #pausedAtMs: number;

  constructor(
    readonly nodes: Nodes,
    readonly group: Group,
    readonly leader: Group,
    readonly caller: Caller,
    /** What the words in options stand for. */
    readonly words: Given,
    readonly shared: Given,
  ) {
    this.#pausedAtMs = nodes.nowMs();
  }

  async step(step: Step): Promise<void> {
    // Short TTLs must expire only during a pause, because the model has no clock.
    if (step === "pause" || this.nodes.nowMs() - this.#pausedAtMs > SHORT_MS * 0.7) await this.#pause();
    if (step === "release") await this.#release();
    if (typeof step === "string") return;
    if ("burst" in step) return this.#burst(step.burst.map((call) => this.#resolve(call)));
    const actions = ("retried" in step ? step.retried : step).map((action) => this.#resolve(action));
    const start = () => Promise.all(actions.map((action) => outcomeOf(() => this.#perform(action))));
    await this.#compare(actions, await ("retried" in step ? this.#behindRival(start) : start()));
  }

  /** Each write has its own position and result, in the order of the calls, and both replicas have what they wrote. */
  async #burst(calls: readonly Call[]): Promise<void> {
    const outcomes = await Promise.all(calls.map((call) => outcomeOf(() => this.#perform(call))));
    await this.#compare(calls, outcomes, [[...calls.keys()]]);
    // A write whose condition failed may be answered without a command.
    const positions = outcomes.flatMap((one, at) =>
      "position" in one && !isConditional(calls[at] as Call) ? [one.position as number] : [],
    );
    deepEqual(
      positions,
      [...new Set(positions)].sort((a, b) => a - b),
      "the positions of a burst do not increase",
    );
    await this.leader.when.reaches(this.group.position);
    deepEqual(this.#contents(this.leader), this.#contents(this.group), "the replicas differ after a burst");
  }

  /** Calls `start` just as a transaction that reads everything meets its second conflict, because all writes then queue behind it. */
  async #behindRival<T>(start: () => Promise<T>): Promise<T> {
    const noise = builds.defineCell("noise");
    const calls: Promise<unknown>[] = [];
    let started: Promise<T> | undefined;
    await this.group.transaction(() => {
      this.#contents(this.group);
      this.group.collection(noise).get();
      if (calls.length < 2) calls.push(Promise.resolve(calls.length).then((n) => this.leader.collection(noise).set(n)));
      if (calls.length === 2) started ??= Promise.resolve().then(start);
    });
    await Promise.all(calls);
    return started ?? fail("the rival transaction met no conflict");
  }

  /** The leader has the same contents, and closing removes what this process has leased. */
  async close(): Promise<void> {
    const expected = () => byKind((kind) => KINDS[kind].expectContents(this.#models[kind]));
    await this.leader.sync();
    deepEqual(this.#contents(this.leader), expected(), "the leader has different contents");
    await this.group.close();
    // A write-once value cannot be deleted, so it stays until its lease expires.
    const { defineOnce: _, ...deletable } = this.#models;
    for (const model of Object.values(deletable))
      model.removeAll(model.items.filter((item) => item.lifetime?.isLeased));
    deepEqual(this.#contents(this.leader), expected(), "closing did not remove exactly the leased entries");
  }

  async #pause(): Promise<void> {
    await this.nodes.sleep(SHORT_MS + 50);
    this.#pausedAtMs = this.nodes.nowMs();
    for (const model of Object.values(this.#models))
      model.removeAll(
        model.items.filter((item) => item.lifetime?.ms === SHORT_MS),
        true,
      );
    await this.#compare([], []);
    await this.#release();
  }

  async #release(): Promise<void> {
    const { lease } = this.caller.leases.find(({ lease }) => lease.isHeld) ?? {};
    await lease?.release();
    ok(!lease?.isHeld);
    this.#models.defineLocks.remove(this.#models.defineLocks.items[0]);
    await this.#compare([], []);
  }

  /** Passes if a serial order of the actions that agrees with the log explains their outcomes, the contents and the events. */
  async #compare(actions: readonly Action[], outcomes: readonly Outcome[], orders = ordersOf(outcomes)): Promise<void> {
    await this.nodes.sleep(1);
    const calls = actions.flatMap((action) => ("calls" in action ? action.calls : [action]));
    // To save time, a step checks only the collections that it used. A pause checks all of them.
    const kinds = NAMES.filter((kind) => calls.length === 0 || calls.some((call) => call.kind === kind));
    const events = byKind((kind) => comparable(this.#watches.get(kind)?.events.splice(0) ?? []), kinds);
    const actual = { outcomes, contents: this.#contents(this.group, kinds), events };
    let first: unknown;
    for (const order of orders) {
      const models = { ...this.#models };
      const predicted = [...outcomes];
      for (const at of order) predicted[at] = predict(models, actions[at] as Action, outcomes[at] as Outcome);
      const expected = {
        outcomes: predicted,
        contents: byKind((kind) => KINDS[kind].expectContents(models[kind]), kinds),
        events: byKind((kind) => eventsOf(kind, models[kind], models[kind].changes), kinds),
      };
      first ??= expected;
      if (!isDeepStrictEqual(actual, expected) || !Object.values(models).every(isInLogOrder)) continue;
      for (const kind of kinds) this.#models[kind] = Object.assign(models[kind].fork(), { changes: [] });
      return;
    }
    const before = kinds.map((kind) => this.#models[kind].items);
    const step = inspect({ before, actions }, { depth: 6, maxStringLength: 30, breakLength: 150, compact: 6 });
    try {
      deepEqual(actual, first);
    } catch (error) {
      throw new Error(`${step}\n${(error as Error).message}`, { cause: { actions, actual, expected: first } });
    }
  }

  #contents(group: Group, kinds = NAMES): Record<KindName, unknown> {
    return byKind((kind) => rounded(observe(KINDS[kind].contents(this.#open(group, kind, this.shared)))), kinds);
  }

  #open(group: Group, kind: KindName, definition: Given, readOnly?: unknown): object {
    const define = Reflect.get(builds, kind === "secondMap" ? "defineMap" : kind) as (
      name: string,
      options: Given,
    ) => collections.CollectionDefinition<object>;
    const known = Object.entries(definition).filter(([name]) => name in KINDS[kind].definition);
    const defined = define(kind, Object.fromEntries(known));
    return readOnly ? group.collection(defined, { readOnly: true }) : group.collection(defined);
  }

  /** Replaces "current" and "stale" with positions. */
  #resolve<A extends Action>(action: A): A {
    if ("calls" in action) return { ...action, calls: action.calls.map((call) => this.#resolve(call)) };
    const current = positionFor(this.#models[action.kind], action);
    const positions: Given = { current, stale: Math.max(1, current - 1) };
    return {
      ...action,
      options: replaced(action.options, positions),
      definition: { ...action.definition, ...this.shared },
    };
  }

  async #perform(action: Action): Promise<Outcome> {
    if ("calls" in action) return this.#transact(action);
    const { type } = methodOf(action);
    if (type === "read") return { result: this.#read(action, false) };
    if (type === "watch")
      return { result: await this.#watch(action.kind, this.#call(action) as Subscription<unknown>) };
    if (isWrite(action)) return observe(await this.#call(action)) as Outcome;
    const patience = new AbortController();
    const timer = this.nodes.world.env("sim").after(PATIENCE_MS, () => patience.abort(new Error("still waiting")));
    try {
      return { result: observe(await this.#call(action, undefined, patience.signal)) };
    } finally {
      timer.cancel();
      // An abandoned request for a lock is withdrawn in the background.
      await this.nodes.sleep(3);
    }
  }

  async #transact({ calls, options, throws: doesThrow }: Transaction): Promise<Outcome> {
    let late: (() => unknown) | undefined;
    const { position, result } = await this.group.transaction((on) => {
      const reads = calls.flatMap((call) => {
        if (!isWrite(call)) return [this.#read(call, true)];
        equal(this.#call(call, on), undefined);
        late = () => this.#call(call, on);
        return [];
      });
      if (doesThrow) throw new Error("thrown");
      return reads;
    }, this.#optionsOf(options));
    if (late !== undefined) throws(late, { code: "bad-option" }, "a write through `on` after its transaction");
    return { position, result: comparableReads(calls, result) };
  }

  #read(call: Call, isInside: boolean): unknown {
    const result = this.#call(call, isInside ? (collection) => collection : undefined);
    const isLazy = typeof result === "object" && !ArrayBuffer.isView(result) && Symbol.iterator in Object(result);
    return rounded(observe(isLazy ? [...(result as Iterable<unknown>)] : result));
  }

  /** Replaces the subscription of a collection, and returns its first events. */
  async #watch(kind: KindName, subscription: Subscription<unknown>): Promise<unknown[]> {
    const events: unknown[] = [];
    const reading = (async () => {
      for await (const event of subscription) events.push(observe(event));
    })();
    await Promise.race([reading.then(() => Promise.reject(new Error("aborted"))), this.nodes.sleep(1)]);
    await this.#watches.get(kind)?.subscription.close();
    this.#watches.set(kind, { subscription, events });
    return comparable(events.splice(0));
  }

  /** Calls the product, and immediately mutates what was passed. */
  #call(call: Call, on?: (collection: object) => object, signal?: AbortSignal): unknown {
    const { call: custom, options: declared } = methodOf(call);
    const { readOnly, ...given } = call.options;
    const collection = this.#open(this.group, call.kind, call.definition, readOnly);
    const view = on?.(collection) ?? collection;
    for (const option of ["", ...Object.keys(given)]) covered.add(labelOf(call, on !== undefined, option));
    const member: unknown = Reflect.get(view, call.name);
    if (typeof member !== "function") return member;
    const method = (...input: unknown[]): unknown => {
      const options = this.#optionsOf(given, signal);
      // Applications pass no options to most writes. `touch` requires them.
      const isBare = isWrite(call) && call.name !== "touch" && Object.keys(options).length === 0;
      const result = member.apply(view, Object.keys(declared).length > 0 && !isBare ? [...input, options] : input);
      mutate(input);
      for (const name of Object.keys(options)) options[name] = "mutated";
      return result;
    };
    return custom ? custom(method, call.args, this.caller) : method(...Object.values(expand(call.args)));
  }

  #optionsOf(given: Given, signal?: AbortSignal): Record<string, unknown> {
    const nowMs = this.nodes.world.env("sim").clock.wallMs();
    const deadlines = Object.fromEntries(Object.entries(AHEAD_MS).map(([word, ms]) => [word, nowMs + ms]));
    return replaced(
      { ...(signal && { signal }), ...given },
      { ...this.words, ...deadlines, live: signal ?? new AbortController().signal },
    );
  }
}

function replaced(options: Given, words: Given): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(options).map(([name, one]) => [name, (typeof one === "string" ? words[one] : one) ?? one]),
  );
}

async function outcomeOf(perform: () => Promise<Outcome>): Promise<Outcome> {
  try {
    return await perform();
  } catch (error) {
    if (!MosaikError.is(error)) return { error: (error as Error).message };
    const isCondition = ["condition-failed", "lease-lost"].includes(error.code);
    return { error: isCondition && error.outcome !== "not-applied" ? `${error.code}, ${error.outcome}` : error.code };
  }
}

const DURATIONS = Object.values(LIFETIME)
  .flat()
  .filter((ms) => typeof ms === "number")
  .sort((a, b) => a - b);

/** Rounds each `expiresInMs` up to the lifetime that it started from. */
function rounded(seen: unknown): unknown {
  if (Array.isArray(seen)) return seen.map(rounded);
  const leftMs: unknown = Object(seen).expiresInMs;
  return typeof leftMs === "number"
    ? { ...Object(seen), expiresInMs: DURATIONS.find((ms) => leftMs <= ms + 5 && leftMs > ms / 5) }
    : seen;
}

const isInLogOrder = ({ changes }: Model): boolean =>
  changes.every((change, at) => change.position >= (changes[at - 1]?.position ?? 0));

const isConditional = ({ options }: Call): boolean => "ifPosition" in options || "lease" in options;

/** All orders of concurrent actions, starting with that of their positions. */
function ordersOf(outcomes: readonly Outcome[]): number[][] {
  const positionOf = (at: number): number => Object(outcomes[at]).position ?? 0;
  return permutations([...outcomes.keys()].sort((a, b) => positionOf(a) - positionOf(b)));
}

function permutations(items: readonly number[]): number[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => permutations(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}
