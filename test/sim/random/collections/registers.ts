import type { ReplicatedMap } from "../../../../src/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { checkLinearizability } from "../../linearizability/checker.ts";
import { History } from "../../linearizability/history.ts";
import { type Client, type Home, isAlive, type Usage } from "./client.ts";

export const Registers = defineMap<string, number>("registers");

const HOT_KEYS = 2;
/** Hot keys are replaced by others after this time, so that no key has too many operations to check. */
const HOT_KEYS_LIVE_US = 4_000_000;
const COLD_KEYS = 30;

/** What one process has shown so far. */
interface Shown {
  position: number;
  readonly entries: Map<string, number>;
}

/**
 * Writes, conditional writes and reads of single keys: some hot ones, and some that hardly anybody touches. Each value is written once in a run, so
 * it tells which write it comes from.
 *
 * Each key must be linearizable, with reads after `sync()` as the reads. Local reads may be late, but never go back.
 */
export class RegisterUsage implements Usage {
  readonly #simulation: Simulation;
  readonly #history: History;
  readonly #keys = new Set<string>();
  readonly #shown = new WeakMap<Home, Shown>();
  /** The value at each position of each key, as the first member showed it. */
  readonly #values = new Map<string, number>();

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#history = new History(() => simulation.world.nowUs);
  }

  async operate(client: Client): Promise<void> {
    const key = this.#draw(client);
    const dice = client.random.below(100);
    if (dice < 25) await this.#read(client, key);
    else if (dice < 45) await this.#write(client, key);
    else if (dice < 80) await this.#update(client, key);
    else await this.#replace(client, key);
    if (isAlive(client.home)) this.#see(client.home, key);
  }

  evaluate(home: Home): void {
    for (const key of this.#keys) {
      const end = this.#history.begin(0, "read", key);
      end.ok(mapOf(home).get(key) ?? null);
    }
  }

  /** @throws RunViolation `linearizability` */
  checkHistory(): void {
    const checked = checkLinearizability(this.#history.operations());
    if (checked.verdict === "violation")
      throw new RunViolation("linearizability", `key ${checked.key}: ${checked.reason}`);
    if (checked.verdict === "undecided") throw new Error(`linearizability of key ${checked.key} could not be decided`);
  }

  #draw({ random }: Client): string {
    const age = Math.floor(this.#simulation.world.nowUs / HOT_KEYS_LIVE_US);
    const key = random.chance(2, 3) ? `hot ${age}/${random.below(HOT_KEYS)}` : `cold ${random.below(COLD_KEYS)}`;
    this.#keys.add(key);
    return key;
  }

  async #read(client: Client, key: string): Promise<void> {
    const end = this.#history.begin(client.id, "read", key);
    const { type } = await client.call("sync", (options) => client.group.sync(options));
    if (type === "ok") end.ok(mapOf(client.home).get(key) ?? null);
    else end.fail();
  }

  async #write(client: Client, key: string): Promise<void> {
    const map = mapOf(client.home);
    const value = client.random.chance(1, 4) ? null : client.unique();
    const end = this.#history.begin(client.id, "write", key, value);
    const since = client.group.position;
    const written = await client.call("set", (options) =>
      value === null ? map.delete(key, options) : map.set(key, value, options),
    );
    if (written.type === "ok") end.ok(null);
    else end[written.type === "failed" ? "fail" : "unknown"]();
    if (value !== null && written.type === "ok") this.#checkOwn(client, key, value, since);
  }

  /** Each call of the function is a separate attempt. All but the last one had no effect. */
  async #update(client: Client, key: string): Promise<void> {
    let tried = this.#history.begin(client.id, "read", key);
    let value = 0;
    const next = (now: number | undefined): number => {
      tried.fail();
      value = client.unique();
      tried = this.#history.begin(client.id, "cas", key, { expected: now ?? null, new: value });
      return value;
    };
    const since = client.group.position;
    const written = await client.call("update", (options) => mapOf(client.home).update(key, next, options));
    if (written.type === "ok") tried.ok(true);
    else tried[written.type === "failed" ? "fail" : "unknown"]();
    if (written.type === "ok") this.#checkOwn(client, key, value, since);
  }

  /** Writes if the key is as this member shows it now. */
  async #replace(client: Client, key: string): Promise<void> {
    const map = mapOf(client.home);
    const { value: expected = null, position: ifPosition = 0 } = map.entry(key) ?? {};
    const value = client.unique();
    const end = this.#history.begin(client.id, "cas", key, { expected, new: value });
    const since = client.group.position;
    const written = await client.call("set", (options) => map.set(key, value, { ...options, ifPosition }));
    if (written.type === "ok") end.ok(written.value.result);
    else end[written.type === "failed" ? "fail" : "unknown"]();
    if (written.type === "ok" && written.value.result) this.#checkOwn(client, key, value, since);
  }

  /** A member shows its own write as soon as the call has resolved, or a later one. @param since - its position before the call */
  #checkOwn({ home }: Client, key: string, value: number, since: number): void {
    if (!isAlive(home)) return;
    const entry = mapOf(home).entry(key);
    if (entry === undefined || entry.value === value || entry.position > since) return;
    const text = `${home.node.name} wrote ${value} to ${key} after ${since}, and shows ${JSON.stringify(entry)}`;
    throw new RunViolation("local-reads", text);
  }

  #see(home: Home, key: string): void {
    const { position } = home.group;
    const shown = this.#shown.get(home) ?? { position: 0, entries: new Map() };
    this.#shown.set(home, shown);
    const entry = mapOf(home).entry(key);
    const before = shown.entries.get(key) ?? 0;
    if (position < shown.position || (entry !== undefined && entry.position < before)) {
      const text = `${home.node.name} at ${position} shows ${key} of ${entry?.position}, and showed that of ${before} at ${shown.position}`;
      throw new RunViolation("local-reads", text);
    }
    shown.position = position;
    if (entry === undefined) return;
    shown.entries.set(key, entry.position);
    const place = `${key} at ${entry.position}`;
    const known = this.#values.get(place) ?? entry.value;
    this.#values.set(place, known);
    if (known !== entry.value)
      throw new RunViolation("local-reads", `${place} is ${known}, and ${entry.value} on ${home.node.name}`);
  }
}

function mapOf({ group }: Home): ReplicatedMap<string, number> {
  return group.collection(Registers);
}
