import { inspect, isDeepStrictEqual } from "node:util";
import type { SeededRandom } from "../../../../src/env/index.ts";
import { MosaikError, type Positioned, type ReplicatedMap, type Written } from "../../../../src/index.ts";
import { defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type CallResult, type Client, type Home, isAlive, type Usage } from "./client.ts";

/** Only this map has watchers, because a write that no watcher needs may be applied differently. */
export const WatchedBursts = defineMap<string, unknown>("bursts");
const MAPS = [WatchedBursts, defineMap<string, unknown>("unwatched bursts ü")];
/** Has only entries with a short TTL, which may be gone at any time. */
const Fleeting = defineMap<string, unknown>("fleeting bursts");

const KEYS_PER_MAP = 3;
const SHORT_MS = 50;
/** These outlast every run, and every jump of a wall clock. */
const LONG_MS = [36_000_000, 360_000_000] as const;
/** A string's header grows at 32 and at 256 bytes. */
const TEXT_LENGTHS = [0, 0, 31, 32, 255, 256];

interface Entry {
  readonly value: unknown;
  readonly position: number;
  readonly ttlMs: number | undefined;
}

/** A key that only one client writes. */
interface Slot {
  readonly map: (typeof MAPS)[number];
  readonly key: string;
  entry: Entry | undefined;
  /** False after a write whose outcome stayed unknown. */
  isKnown: boolean;
}

type Write = Readonly<
  { slot: Slot; ttlMs?: number | undefined } & (
    | { type: "set"; value: unknown }
    | { type: "increment"; by: number }
    | { type: "delete" }
  )
>;

/**
 * A client sends many unconditional writes in one tick, to dedicated keys in several maps. They must apply in the order of the calls, each at its own
 * position, with the result that a plain map would return. A rejected write must not affect its neighbours.
 */
export class BurstUsage implements Usage {
  readonly #members: () => readonly Home[];
  /** The keys of the clients that have no burst in flight. */
  readonly #slots = new Map<Client, readonly Slot[]>();
  readonly #positions = new Set<number>();

  /** @param members - returns the members that are running */
  constructor(members: () => readonly Home[]) {
    this.#members = members;
  }

  async operate(client: Client): Promise<void> {
    const { random, home } = client;
    const slots = this.#takeSlots(client);
    const writes = drawWrites(client, slots);
    // A burst that is aborted in flight tests the receipts. Most have no options, like the writes of an application.
    const controller = random.chance(1, 10) ? new AbortController() : undefined;
    if (controller !== undefined) home.node.machine.env.after(random.between(0, 2), () => controller.abort(ABORTED));
    const maps = new Map([...MAPS, Fleeting].map((map) => [map, client.group.collection(map)]));
    const calls = writes.map((write) =>
      client.call<Positioned<unknown>>(
        write.type,
        (deadline) => {
          const options = controller === undefined ? undefined : { ...deadline, signal: controller.signal };
          return send(maps.get(write.slot.map) as ReplicatedMap<string, unknown>, write, options);
        },
        (error) => controller?.signal.aborted === true || mayFail(write, error),
      ),
    );
    const results = await Promise.all(calls);
    const asked = isAlive(home) ? random.pick(this.#members()) : undefined;
    let before = 0;
    for (const [at, write] of writes.entries()) {
      const result = results[at] as CallResult<Positioned<unknown>>;
      const position = result.type === "unknown" ? await ask(client, asked, write, result.error) : check(write, result);
      if (position === undefined) continue;
      if (position <= before || this.#positions.has(position))
        throw new RunViolation("bursts", `${describe(write)} is at ${position}, which is taken or not after ${before}`);
      this.#positions.add(position);
      before = position;
    }
    this.#slots.set(client, slots);
    // A member shows its own acknowledged writes, but not yet those that another member has reported.
    if (isAlive(home) && client.group.position >= before) checkSlots(home, slots);
  }

  /** True once all entries with a short TTL have expired. */
  areOver({ group }: Home): boolean {
    return group.collection(Fleeting).size === 0;
  }

  evaluate(home: Home): void {
    for (const slots of this.#slots.values()) checkSlots(home, slots);
  }

  /** Replaces the keys that are no longer known. */
  #takeSlots(client: Client): readonly Slot[] {
    const previous = this.#slots.get(client) ?? [];
    this.#slots.delete(client);
    return Array.from({ length: MAPS.length * KEYS_PER_MAP }, (_, at) => {
      if (previous[at]?.isKnown) return previous[at];
      const key = `${client.unique()}${client.random.pick(["", "", "ключ", "x".repeat(130)])}`;
      return { map: MAPS[at % MAPS.length] as Slot["map"], key, entry: undefined, isKnown: true };
    });
  }
}

const ABORTED = new Error("aborted");
const isRejection = (error: unknown): boolean => MosaikError.is(error, "bad-option");
const mayFail = ({ type }: Write, error: unknown): boolean => type === "increment" && isRejection(error);
const describe = ({ slot, ...write }: Write): string => `${inspect(write)} on ${slot.map.name}/${slot.key}`;

/** Neighbours often share their map, type and TTL, as the writes of a loop do. */
function drawWrites(client: Client, slots: readonly Slot[]): readonly Write[] {
  const { random } = client;
  const count = random.chance(1, 40) ? random.between(100, 300) : random.between(2, 16);
  const writes: Write[] = [];
  while (writes.length < count) {
    // A clock that is ahead would make an entry outlive the run.
    const map = random.pick(client.home.node.machine.wallOffsetMs > 0 ? MAPS : [...MAPS, ...MAPS, Fleeting]);
    const type = map === Fleeting ? "set" : random.pick(["set", "set", "increment", "increment", "delete"] as const);
    const ttlMs = map === Fleeting ? SHORT_MS : random.pick([undefined, undefined, ...LONG_MS]);
    const fleeting = { map, key: `${random.below(4)}`, entry: undefined, isKnown: false };
    for (let left = random.between(1, 4); left > 0; left--) {
      const slot = map === Fleeting ? fleeting : random.pick(slots.filter((one) => one.map === map));
      if (type === "delete") writes.push({ type, slot });
      else if (type === "set") writes.push({ type, slot, ttlMs, value: drawValue(random, client.unique()) });
      else writes.push({ type, slot, ttlMs, by: random.pick([1, 1, 1, -3, 0.5, Number.MAX_SAFE_INTEGER]) });
    }
  }
  return writes;
}

function drawValue(random: SeededRandom, id: number): unknown {
  const text = `${id}`.padEnd(random.pick(TEXT_LENGTHS), random.pick(["v", "v", "é"]));
  return random.pick<unknown>([id, id, text, text, { id, tags: [text] }]);
}

function send(map: ReplicatedMap<string, unknown>, write: Write, deadline: object | undefined): Written<unknown> {
  const { slot, ttlMs } = write;
  const options = ttlMs === undefined ? deadline : { ...deadline, ttlMs };
  if (write.type === "delete") return map.delete(slot.key, options);
  if (write.type === "set") return map.set(slot.key, write.value, options);
  return (map as ReplicatedMap<string, number>).increment(slot.key, write.by, options);
}

/** What a plain map does with the write. Undefined if it must be rejected. */
function predict(write: Write, position: number): { readonly result: unknown; readonly entry?: Entry } | undefined {
  const { slot, ttlMs } = write;
  if (write.type === "delete") return { result: slot.entry !== undefined };
  if (write.type === "set") return { result: true, entry: { value: write.value, position, ttlMs } };
  const old = slot.entry ?? { value: 0, ttlMs };
  if (typeof old.value !== "number" || Math.abs(old.value + write.by) > Number.MAX_SAFE_INTEGER) return undefined;
  const value = old.value + write.by;
  return { result: value, entry: { value, position, ttlMs: old.ttlMs } };
}

/** Compares an outcome with the model, and updates the model. @returns the position of an applied write */
function check(write: Write, outcome: CallResult<Positioned<unknown>>, hasResult = true): number | undefined {
  const { slot } = write;
  const position = outcome.type === "ok" ? outcome.value.position : undefined;
  if (!slot.isKnown || (outcome.type !== "ok" && !isRejection(outcome.error))) return position;
  const expected = predict(write, position ?? 0);
  const isRight =
    outcome.type === "ok"
      ? expected !== undefined && (!hasResult || outcome.value.result === expected.result)
      : expected === undefined;
  if (!isRight) {
    const actual = outcome.type === "ok" ? inspect(outcome.value) : outcome.error;
    throw new RunViolation("bursts", `${describe(write)}, which had ${inspect(slot.entry)}, ended with ${actual}`);
  }
  if (expected !== undefined) slot.entry = expected.entry;
  return position;
}

/** Asks any member for the outcome of a write, and updates the model. @returns the position of an applied write */
async function ask(client: Client, asked: Home | undefined, write: Write, error: unknown): Promise<number | undefined> {
  let answer: CallResult<Positioned<unknown> | undefined> | undefined;
  if (write.slot.isKnown && asked !== undefined && isAlive(asked) && MosaikError.is(error, "outcome-unknown")) {
    const asking = client.call(
      "outcomeOf",
      (options) => asked.group.outcomeOf(error.details.receipt, options),
      (cause) =>
        MosaikError.is(cause, "command-rejected", "result-unavailable", "outcome-unknown") || mayFail(write, cause),
      asked,
    );
    await client.unlessDead(
      asked,
      asking.then((result) => (answer = result)),
    );
  }
  if (answer?.type === "ok") return answer.value && check(write, { type: "ok", value: answer.value }, false);
  if (answer !== undefined && isRejection(answer.error)) return check(write, answer);
  if (answer !== undefined && MosaikError.is(answer.error, "command-rejected")) return undefined;
  write.slot.isKnown = false;
  return undefined;
}

function checkSlots({ group, node }: Home, slots: readonly Slot[]): void {
  for (const { map, key, entry } of slots.filter(({ isKnown }) => isKnown)) {
    const found = group.collection(map).entry(key);
    const leftMs = found?.expiresInMs;
    const ttlMs = leftMs && (LONG_MS.find((ms) => leftMs > ms / 2 && leftMs < ms * 2) ?? leftMs);
    if (isDeepStrictEqual(found && { value: found.value, position: found.position, ttlMs }, entry)) continue;
    throw new RunViolation("bursts", `${node.name} has ${inspect(found)} at ${map.name}/${key}, not ${inspect(entry)}`);
  }
}
