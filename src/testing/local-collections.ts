import { type CollectionGroup, CollectionsMember, collectionGroup, collectionsMachine } from "../collections/index.ts";
import {
  checkFields,
  clockOf,
  type Deadline,
  type Env,
  EventQueue,
  type Options,
  realEnv,
  SeededRandom,
  type TimedEvent,
} from "../env/index.ts";
import { runtimeOf } from "../groups/index.ts";
import { LocalGroup } from "./local-group.ts";
import { checkMs, START_MS } from "./local-machine.ts";
import { LocalLog, MachineCopy } from "./machine-copy.ts";

/**
 * A group of collections without a network. Its only member is always online and the leader. `export`, `recover`,
 * `removeVoter` and `transferLeadership` fail, because they need a network.
 */
export interface LocalCollections extends CollectionGroup {
  /** Advances the group's time, which expires entries, renews leases, and ends the delays of jobs. */
  advance(ms: number): Promise<void>;
  /**
   * Cancels all subscriptions and pending waits, and aborts running jobs. To let those finish, close their worker
   * first.
   */
  close(options?: Deadline): Promise<void>;
}

/**
 * Opens collections in a unit test, without a network.
 *
 * `update` only validates its options, and `leave` closes the group. `export`, `recover`, `removeVoter` and
 * `transferLeadership` fail, because they need a network.
 *
 * @example
 * const stock = localCollections().collection(defineMap<string, number>("stock"));
 * await stock.set("tea", 3);
 *
 * @param options.startMs - the time at the start, in ms since 1970. Pass `Date.now()` if your code computes `expiresAt`
 * from it. Default: the start of 2026
 * @throws `bad-option`
 */
export function localCollections(options: Options<{ startMs: number }> = {}): LocalCollections {
  checkFields(options, "options", ["startMs"]);
  const local = new Local(checkMs("startMs", options.startMs ?? START_MS));
  return Object.assign(local.handle, { advance: (ms: number) => local.advance(ms) });
}

let groupCount = 0;

class Local {
  readonly #log: LocalLog;
  readonly #copy = new MachineCopy(collectionsMachine());
  readonly #timers = new EventQueue<TimedEvent & { run: () => void }>();
  #sequence = 0;
  readonly #member: CollectionsMember;
  readonly handle: CollectionGroup;

  constructor(startMs: number) {
    this.#log = new LocalLog(collectionsMachine(), 1, startMs);
    const local = this;
    const env = this.#makeManualTimeEnv();
    const group = new LocalGroup(env, this.#log, this.#copy);
    const member = {
      conditions: group.conditions,
      incarnation: undefined,
      isLeader: true,
      isOnline: true,
      failure: undefined,
      peek: (query: unknown) => this.#copy.peek(query),
      get timeMs(): number {
        return local.#log.timeMs;
      },
    };
    this.#member = new CollectionsMember({
      env,
      member,
      group: group as never,
      version: runtimeOf(collectionsMachine()).version,
      selfId: group.leader,
      groupKey: `local-${++groupCount}`,
    });
    this.handle = collectionGroup(group as never, this.#member, 10_000, () => this.#close());
  }

  async advance(ms: number): Promise<void> {
    const endMs = this.#log.timeMs + checkMs("ms", ms);
    // Workers and schedules set their timers at the end of a turn.
    if (this.#member.queues.hasTasks) await nextTurn();
    while ((this.#timers.first?.timeUs ?? Number.POSITIVE_INFINITY) <= endMs * 1_000) {
      const timer = this.#timers.pop() as TimedEvent & { run: () => void };
      this.#log.timeMs = Math.max(this.#log.timeMs, Math.floor(timer.timeUs / 1_000));
      timer.run();
      // Let the work that this timer started run before the next timer fires.
      await nextTurn();
    }
    this.#log.timeMs = endMs;
  }

  #close(): Promise<void> {
    // The five seconds that a group gives running jobs would never pass here.
    this.#member.queues.close();
    return this.#member.close();
  }

  /** Time that only `advance` moves. */
  #makeManualTimeEnv(): Env {
    const wallMs = (): number => this.#log.timeMs;
    return {
      clock: clockOf({ wallMs, monotonicUs: () => wallMs() * 1_000 }),
      random: new SeededRandom(1, "local-collections"),
      after: (delayMs, run) => {
        // This only yields to the event loop, so it must not wait for `advance`.
        if (delayMs === 0) return realEnv().after(0, run);
        const timer = { timeUs: (wallMs() + delayMs) * 1_000, sequence: this.#sequence++, run };
        this.#timers.push(timer);
        return { cancel: () => void (timer.run = () => {}) };
      },
      compute: (job) => job(),
    };
  }
}

function nextTurn(): Promise<void> {
  return new Promise((done) => realEnv().after(0, done));
}
