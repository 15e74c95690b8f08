import {
  type CollectionDefinition,
  type CollectionGroup,
  CollectionsMember,
  collectionsMachine,
  openCollection,
  type ReadsOf,
  transact,
} from "../collections/index.ts";
import {
  ConditionWaits,
  clockOf,
  type Env,
  EventQueue,
  mosaikError,
  realEnv,
  SeededRandom,
  type TimedEvent,
  type Wait,
} from "../env/index.ts";
import { type Positioned, runtimeOf } from "../groups/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { checkMs, START_MS } from "./local-machine.ts";
import { LocalLog, MachineCopy } from "./machine-copy.ts";

/** In-process collections without a network. They behave like those of a group. */
export interface LocalCollections extends Pick<CollectionGroup, "collection" | "transaction" | "position"> {
  readonly when: Pick<CollectionGroup["when"], "matches">;
  /** Advances the group's time, which expires entries, renews leases, and ends the delays of jobs. */
  advance(ms: number): Promise<void>;
  /** Cancels all subscriptions and pending waits, and aborts running jobs. To let those finish, close their worker first. */
  close(): Promise<void>;
}

/**
 * Opens collections in a unit test:
 *
 * ```ts
 * const shop = localCollections();
 * const stock = shop.collection(defineMap<string, number>("stock"));
 * await stock.set("tea", 3);
 * ```
 */
export function localCollections(): LocalCollections {
  return new Local();
}

class Local implements LocalCollections {
  readonly #log = new LocalLog(collectionsMachine(), 1, START_MS);
  readonly #copy = new MachineCopy(collectionsMachine());
  readonly #conditions = new ConditionWaits("the group");
  readonly #timers = new EventQueue<TimedEvent & { run: () => void }>();
  #sequence = 0;
  readonly #member: CollectionsMember;
  readonly #access: ReturnType<CollectionsMember["access"]>;
  readonly when: LocalCollections["when"];

  constructor() {
    const local = this;
    const member = {
      conditions: this.#conditions,
      incarnation: undefined,
      isOnline: true,
      failure: undefined,
      peek: (query: unknown) => this.#copy.peek(query),
      get timeMs(): number {
        return local.#log.timeMs;
      },
    };
    const group = {
      state: "online",
      isLeader: true,
      get position(): number {
        return local.position;
      },
      execute: (command: unknown, options?: Wait) => this.#applyCommand(command, options?.signal),
      outcomeOf: async () => undefined,
      close: async () => this.#conditions.close(),
    };
    this.#member = new CollectionsMember({
      env: this.#makeManualTimeEnv(),
      member,
      group: group as never,
      version: runtimeOf(collectionsMachine()).version,
      selfId: UniqueId.from("this process") as PeerId,
    });
    this.#access = this.#member.access(10_000);
    const matches = (condition: () => boolean, wait: Wait = {}): Promise<void> =>
      this.#member.until(() => condition() || undefined, wait).then(() => undefined);
    this.when = { matches };
  }

  get position(): number {
    return this.#log.position;
  }

  collection<C>(definition: CollectionDefinition<C>): C;
  collection<C>(definition: CollectionDefinition<C>, options: { readonly readOnly: true }): ReadsOf<C>;
  collection<C>(definition: CollectionDefinition<C>, options?: { readonly readOnly: true }): C | ReadsOf<C> {
    return openCollection(definition, this.#access, options);
  }

  transaction: LocalCollections["transaction"] = (run, options = {}) => transact(this.#access, run, options);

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

  close(): Promise<void> {
    // The five seconds that a group gives running jobs would never pass here.
    this.#member.queues.close();
    return this.#member.close();
  }

  async #applyCommand(command: unknown, signal: AbortSignal | undefined): Promise<Positioned<unknown>> {
    signal?.throwIfAborted();
    const outcome = this.#copy.apply(this.#log.append(command));
    const { position } = this;
    this.#conditions.notify();
    if (outcome.type === "applied") return { position, result: outcome.result };
    if (outcome.type === "failed") throw outcome.cause;
    const { reason, data } = outcome.rejection;
    throw mosaikError("command-rejected", reason, { outcome: "not-applied", details: { reason }, hidden: { data } });
  }

  /** Time that only `advance` moves. */
  #makeManualTimeEnv(): Env {
    const wallMs = (): number => this.#log.timeMs;
    return {
      clock: clockOf({ wallMs, monotonicUs: () => wallMs() * 1_000 }),
      random: new SeededRandom(1, "local-collections"),
      after: (delayMs, run) => {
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
