/** Random operations on queues and the lists that they follow, including many that no client sends. There are few names, so that operations meet. */
import {
  type CollectionsState,
  clearKeys,
  expire,
  KIND,
  LIFETIME_MS_MAX,
  ListCollection,
  type Operation,
  pushItem,
  putKey,
  spliceItems,
  takeItem,
} from "../../../src/collections/state/index.ts";
import * as q from "../../../src/collections/state/queue/index.ts";
import { type PeerId, UniqueId } from "../../../src/identity/index.ts";
import type { FuzzRandom } from "../../system/fuzz/fuzz-random.ts";

export const PEER = UniqueId.from("worker") as PeerId;
export const QUEUES = ["p", "q"];
export const LISTS = ["l", "m"];
const IDS = ["a", "b", "c", "d", "e", "é😀", "x-0", ""];

export class RandomOperations {
  /** The wall clock of most senders. */
  wallMs = 1_000_000;
  readonly #chance: FuzzRandom;
  readonly #state: CollectionsState;
  readonly #version: number;
  readonly #makers: readonly ((name: string) => Operation)[];

  /** @param state - only read, so that most operations name workers, slots and cursors that exist */
  constructor(chance: FuzzRandom, state: CollectionsState, version: number) {
    this.#version = version;
    this.#chance = chance;
    this.#state = state;
    // Each run has different weights, so that some build up a backlog and others stay nearly empty.
    const weighted = [...this.#ofProducers(), ...this.#ofWorkers(), ...this.#ofSources()];
    this.#makers = weighted.flatMap(([weight, make]) => Array(1 + chance.below(2 * weight)).fill(make));
  }

  next(): Operation {
    return this.#chance.pick(this.#makers)(this.#queueName());
  }

  #ofProducers(): [weight: number, make: (name: string) => Operation][] {
    const chance = this.#chance;
    const job = () => ({ job: this.#spec(), replaces: chance.isOneIn(3) });
    return [
      [30, (name) => q.addToQueue(name, job(), chance.pick(["", "", "", "1", "2"]), this.#bytesMax())],
      [4, (name) => q.addManyToQueue(name, chance.list(6, job), this.#bytesMax())],
      [5, (name) => q.cancelInQueue(name, this.#id(), this.#retention())],
      [5, (name) => q.retryInQueue(name, this.#id())],
      [3, (name) => q.deleteInQueue(name, this.#id())],
      [1, (name) => q.clearQueue(name, chance.pick([undefined, ...q.JOB_STATES]))],
      [1, (name) => q.editInQueue(name, this.#id(), { type: "unblock" }, 0)],
      [1, (name) => q.pauseQueue(name, chance.isOneIn(4))],
      [2, (name) => q.endWait(name, this.#id(), chance.pick(["1", "2"]))],
      [2, (name) => expire(name, KIND.queue, chance.pick(["wall", "group", "other", 1, 2, 0.5, 1n]))],
      [1, (name) => putKey(KIND.map, this.#rarely(name, "map"), "key", this.#value(), undefined)],
      [1, () => clearKeys(KIND.map, "map")],
    ];
  }

  #ofWorkers(): [weight: number, make: (name: string) => Operation][] {
    const chance = this.#chance;
    const write = (name: string, make: typeof q.saveJob): Operation => {
      const slot = chance.pick([...(q.queueIn(this.#state, name)?.indexes.slots.capture() ?? [])]);
      return make(name, slot?.id ?? this.#id(), this.#token(slot?.token), this.#value());
    };
    return [
      [6, (name) => q.registerWorker(name, this.#enlistment())],
      [30, (name) => this.#work(name)],
      [
        2,
        (name) =>
          this.#version < 3
            ? this.#work(name)
            : q.wakeLanes(
                name,
                chance.list(2, () => this.#lane() ?? "none"),
              ),
      ],
      [3, (name) => write(name, q.saveJob)],
      [4, (name) => write(name, q.finishJob)],
    ];
  }

  #ofSources(): [weight: number, make: (name: string) => Operation][] {
    const chance = this.#chance;
    const lengthMax = () => chance.pick([0, 1, 3]);
    const values = () => chance.list(3, () => this.#value());
    return [
      [3, (name) => q.takeTime(name, this.#spec(), chance.isOneIn(3), chance.below(3))],
      [2, (name) => q.startFollowing(name, this.#listName(), chance.below(this.#state.position + 2), 1)],
      [5, (name) => this.#takeItems(name, lengthMax())],
      [1, (name) => q.clearMarks(name)],
      [5, () => pushItem(this.#listName(), lengthMax(), this.#value())],
      [1, () => takeItem(this.#listName(), chance.isOneIn(2))],
      [2, () => spliceItems(this.#listName(), lengthMax(), chance.below(7) - 3, chance.size(4), values())],
    ];
  }

  #work(name: string): Operation {
    const chance = this.#chance;
    const queue = q.queueIn(this.#state, name);
    const known = chance.pick([...(queue?.indexes.workers.capture() ?? [])])?.enlistment.id;
    const worker = this.#rarely(chance.below(4), known ?? 1);
    const slots = queue?.slotsOf(this.#rarely(chance.below(4), worker)) ?? [];
    const reports = chance.list(5, (): q.SlotReport => {
      const slot = chance.pick(slots);
      const outcome = this.#outcome();
      return { token: this.#token(slot?.token), index: slot?.index ?? 0, outcome, keepsSlot: chance.isOneIn(5) };
    });
    const step = chance.isOneIn(6) ? chance.pick(q.WORK_STEPS) : "take";
    return q.workInQueue(name, { worker, reports, step, slotsMax: chance.below(6) });
  }

  #outcome(): q.AttemptOutcome | undefined {
    const chance = this.#chance;
    const delayMs = this.#duration();
    return chance.pick<q.AttemptOutcome | undefined>([
      undefined,
      { type: "done", result: "" },
      { type: "done", result: this.#value() },
      { type: "postponed", delayMs },
      { type: "returned" },
      { type: "failed", failure: this.#failure(), delayMs, isFinal: false },
      { type: "failed", failure: this.#failure(), delayMs, isFinal: chance.isOneIn(2) },
    ]);
  }

  #takeItems(name: string, lengthMax: number): Operation {
    const chance = this.#chance;
    const list = this.#listName();
    const found = this.#state.find(list);
    const version = this.#token(found instanceof ListCollection ? found.cursors.get(name)?.version : undefined);
    const pick = () => ({ lane: this.#lane(), failure: chance.isOneIn(4) ? this.#failure() : undefined });
    const picks = chance.list(6, () => (chance.isOneIn(4) ? undefined : pick()));
    const prefix = chance.pick(["x", "y", "z"]);
    return q.takeItems(name, { list, version, owner: 2, lengthMax, prefix, keep: this.#retention(), picks });
  }

  #spec(): q.JobSpec {
    const chance = this.#chance;
    const name = () => ({ queue: this.#queueName(), id: this.#id() });
    const times = [1, this.wallMs, this.wallMs + 1, this.wallMs + chance.below(5_000), LIFETIME_MS_MAX];
    return {
      id: this.#id(),
      value: this.#value(),
      lane: this.#lane(),
      priority: chance.pick([0, 0, 0, 1, -1.5]),
      dueAtMs: chance.isOneIn(3) ? chance.pick(times) : 0,
      after: chance.isOneIn(3) ? [name(), ...chance.list(3, name)] : [],
    };
  }

  #enlistment(): q.Registration {
    const chance = this.#chance;
    const rate = () => ({ count: 1 + chance.below(3), perMs: this.#duration() || 1 });
    const limit = () => ({ running: chance.below(3), rate: chance.isOneIn(3) ? rate() : undefined });
    return {
      id: chance.below(4),
      peer: PEER,
      leaseMs: chance.pick([this.#duration(), 15_000, 15_000]),
      concurrency: chance.below(4),
      attempts: chance.below(4),
      limit: chance.isOneIn(3) ? limit() : { running: 0, rate: undefined },
      limitPerKey: limit(),
      ...this.#retention(),
    };
  }

  #retention(): q.Retention {
    const chance = this.#chance;
    const keepCounts =
      this.#version >= 3 && chance.isOneIn(3) ? { done: chance.below(3), failed: chance.below(3) } : undefined;
    return { keepCounts, keepDoneMs: this.#duration(), keepFailedMs: this.#duration(), bytesMax: this.#bytesMax() };
  }
  #failure(): q.StoredFailure {
    return { reason: this.#chance.pick(["error", q.DEPENDENCY_FAILED]), detail: this.#value() };
  }
  /** The token or version that is valid now, or else one that is stale or is assigned by the next command. */
  #token(valid: number | undefined): number {
    return this.#rarely(undefined, valid) ?? Math.max(0, this.#state.position + 1 - this.#chance.size(4));
  }
  #duration(): number {
    return this.#rarely(LIFETIME_MS_MAX, this.#chance.pick([0, 0, 1, 300, 2_000, 60_000]));
  }
  #bytesMax(): number {
    return this.#chance.isOneIn(5) ? this.#chance.pick([1, 1_024, 3_000, 20_000]) : 0;
  }
  #value(): string {
    return "v".repeat(this.#chance.pick([0, 1, 1, 10, 100, 1_500]));
  }
  #id(): string {
    return IDS[this.#chance.size(IDS.length)] as string;
  }
  #lane(): string | undefined {
    return this.#chance.pick([undefined, undefined, "k", "k", "a long key ".repeat(10), ""]);
  }
  #queueName(): string {
    return this.#rarely("m", QUEUES[this.#chance.size(2)] as string);
  }
  #listName(): string {
    return this.#rarely("q", LISTS[this.#chance.size(2)] as string);
  }
  #rarely<T>(odd: T, usual: T): T {
    return this.#chance.isOneIn(25) ? odd : usual;
  }
}
