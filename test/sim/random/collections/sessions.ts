import { KIND, type Operation } from "../../../../src/collections/state/index.ts";
import { assert } from "../../../../src/env/index.ts";
import type { ReplicatedMap, Written } from "../../../../src/index.ts";
import { DRIFT_PPM_MAX } from "../../../../src/sim/time-invariants.ts";
import { codeOf, defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type CallResult, type Client, type Home, isAlive, type Usage } from "./client.ts";

export const Sessions = defineMap<string, number>("sessions");

const ENCODED_ZERO = "\0";
const TTL_MS = [50, 300, 1_000, 3_000] as const;

/** The end of a lifetime that was given to a key. */
interface End {
  /** The group's time at which the key may be gone. */
  readonly dueMs: number;
  /** The real time at which the key may be gone, counted from the call. */
  readonly realDueMs: number;
  /** The position of the write that gave the lifetime. What went up to there had an earlier one. */
  readonly since: number;
}

const NEVER = Number.POSITIVE_INFINITY;
/** Nothing is known of the key, so it may be gone at any time. */
const UNKNOWN: End = { dueMs: 0, realDueMs: 0, since: 0 };
/** The group's time is in whole milliseconds, rounded down at both ends of a TTL. */
const ROUNDING_MS = 2;
/** The speed of the fastest clock, relative to real time. */
const FASTEST = 1 + DRIFT_PPM_MAX / 1_000_000;

/**
 * Entries with a lifetime on the group's clock, each written by one client. None may expire before the group's time has come, whichever member leads and whatever a member's clock says.
 * The time of each position is taken from the log. Nor may an entry end early in real time, beyond what clock drift explains.
 */
export class SessionUsage implements Usage {
  readonly #ends = new Map<string, End>();
  /** The last key of each client. */
  readonly #keys = new Map<Client, string>();
  readonly #timeAt: (position: number) => number;
  readonly #realMs: () => number;

  /**
   * @param timeAt - the group's time of the command at this position
   * @param realMs - the simulator's own clock
   */
  constructor(timeAt: (position: number) => number, realMs: () => number) {
    this.#realMs = realMs;
    this.#timeAt = timeAt;
  }

  async operate(client: Client): Promise<void> {
    const key = this.#keys.get(client);
    const dice = client.random.below(100);
    if (key === undefined || dice < 30) return this.#begin(client);
    if (dice < 65) return this.#touch(client, key);
    if (dice < 85) return this.#update(client, key);
    if (dice < 95) return this.#keep(client, key);
    await this.#end(client, key);
  }

  look(client: Client): void {
    const key = this.#keys.get(client);
    if (key !== undefined && !mapOf(client.home).has(key)) this.checkEnd(key, client.home);
  }

  /**
   * Called when a key is gone, as this member shows it.
   *
   * @param position - where it went. Default: before what the member shows now
   * @throws RunViolation `lifetimes`, `real-time-ttl`
   */
  checkEnd(key: string, { node, group }: Home, position = group.position): void {
    const { dueMs, realDueMs, since } = this.#ends.get(key) ?? UNKNOWN;
    const timeMs = this.#timeAt(position);
    // A write removes what is due at its key first, so the former value may go at the same position.
    if (position <= since) return;
    const gone = `session ${key} is gone on ${node.name} at ${position}`;
    if (timeMs < dueMs) {
      const text = dueMs === NEVER ? "though it had no end" : `${dueMs - timeMs} ms early`;
      throw new RunViolation("lifetimes", `${gone}, ${text}`);
    }
    const earlyMs = Math.floor(realDueMs - this.#realMs());
    if (earlyMs > 0) throw new RunViolation("real-time-ttl", `${gone}, at least ${earlyMs} ms early in real time`);
  }

  /** True if only sessions without an end are left. */
  areOver(home: Home): boolean {
    return [...mapOf(home).keys()].every((key) => mapOf(home).entry(key)?.expiresInMs === undefined);
  }

  evaluate(home: Home): void {
    for (const key of this.#ends.keys()) if (!mapOf(home).has(key)) this.checkEnd(key, home);
  }

  async #begin(client: Client): Promise<void> {
    const key = `${client.unique()}`;
    const ttlMs = client.random.pick(TTL_MS);
    this.#keys.set(client, key);
    const put = codeOf(client.home.group).state.putKey(KIND.map, Sessions.name, key, ENCODED_ZERO, { ttlMs });
    await this.#live(client, key, ttlMs, (options) => send(client.home, put, options));
  }

  async #touch(client: Client, key: string): Promise<void> {
    const ttlMs = client.random.pick(TTL_MS);
    const touch = codeOf(client.home.group).state.touchKey(KIND.map, Sessions.name, key, { ttlMs });
    const touched = await this.#live(client, key, ttlMs, (options) => send(client.home, touch, options));
    if (touched.type === "ok" && !touched.value.result) this.#forget(client, key);
  }

  /** Keeps the lifetime. */
  async #update(client: Client, key: string): Promise<void> {
    const next = (now: number | undefined): number => {
      if (now === undefined) this.checkEnd(key, client.home);
      // A member of 0.13.0 would try to store `DELETE`. For an absent key, returning nothing works in both releases.
      return now === undefined ? (undefined as never) : now + 1;
    };
    await client.call("update", (options) => mapOf(client.home).update(key, next, options));
  }

  async #keep(client: Client, key: string): Promise<void> {
    await this.#live(client, key, NEVER, (options) => mapOf(client.home).set(key, 1, options));
  }

  async #end(client: Client, key: string): Promise<void> {
    this.#ends.delete(key);
    await client.call("delete", (options) => mapOf(client.home).delete(key, options));
    this.#keys.delete(client);
  }

  /** Gives the key another lifetime. Until that is confirmed, the shorter one of the two may hold. */
  async #live(
    client: Client,
    key: string,
    ttlMs: number,
    write: (options: { readonly timeoutMs: number }) => Written,
  ): Promise<CallResult<Awaited<Written>>> {
    const before = this.#ends.get(key) ?? UNKNOWN;
    const soonestMs = this.#timeAt(client.group.position) + ttlMs;
    const realDueMs = this.#realMs() + ttlMs / FASTEST - ROUNDING_MS;
    this.#ends.set(key, {
      since: before.since,
      dueMs: Math.min(before.dueMs, soonestMs),
      realDueMs: Math.min(before.realDueMs, realDueMs),
    });
    const written = await client.call("a lifetime", write);
    if (written.type !== "ok" || !written.value.result) return written;
    const { position } = written.value;
    this.#ends.set(key, { dueMs: this.#timeAt(position) + ttlMs, realDueMs, since: position });
    return written;
  }

  #forget(client: Client, key: string): void {
    if (isAlive(client.home)) this.checkEnd(key, client.home);
    this.#ends.delete(key);
    this.#keys.delete(client);
  }
}

/** Writes a lifetime on the group's clock, which no public method does. */
function send({ group }: Home, operation: Operation, options: { readonly timeoutMs: number }): Written {
  const internals = codeOf(group).collections.internalsOf(group);
  assert(internals !== undefined, "the handle must have internals");
  return internals.access.write(() => ({ operations: [operation], resultOf: Boolean }), options);
}

function mapOf({ group }: Home): ReplicatedMap<string, number> {
  return group.collection(Sessions);
}
