import { type Clock, LIMITS } from "../../env/index.ts";
import type { JoinedMember } from "../../groups/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import type { CollectionsState } from "../state/index.ts";
import { scheduleMarks } from "../state/queue/index.ts";
import type { QueueTaskHost } from "./task-host.ts";

/** The time between two searches. A schedule counts as abandoned after two, which leaves a new process time to open it. */
const SEARCH_EVERY_MS = 20_000;
const ANSWER_WITHIN_MS = 10_000;
/** The leader asks at most once per second, so a search of many schedules takes longer instead of filling a link. */
const QUESTION_BYTES_MAX = 8 * 1_024;

type ScheduleName = readonly [queue: string, id: string];
/** The ids of schedules, by queue. */
type Schedules = Map<string, Set<string>>;

export interface AbandonedSchedulesOptions {
  readonly clock: Clock;
  readonly member: Pick<JoinedMember["member"], "isLeader" | "rollCall">;
  readonly host: Pick<QueueTaskHost, "hasSchedule">;
}

interface Search {
  /** The schedules that no question has named yet. */
  readonly remaining: ScheduleName[];
  asked: readonly ScheduleName[];
  askedAtMs: number;
  readonly unopened: Schedules;
}

/**
 * Finds the schedules that the group remembers, but that no member has open. The group does not store who has opened
 * one, so the leader asks all members about those that it does not have open itself. If any member does not answer,
 * it may be running all of them.
 *
 * A question is a list of `queue, id`, and an empty name that ends the list. An answer has one byte for each, which is
 * 0 unless the member has it open. Both may gain fields at the end.
 */
export class AbandonedSchedules {
  readonly #options: AbandonedSchedulesOptions;
  #search: Search | undefined;
  #nextSearchAtMs = 0;
  /** What the last search found. */
  #unopened: Schedules = new Map();
  /** What the last two searches found. */
  #abandoned: Schedules = new Map();

  constructor(options: AbandonedSchedulesOptions) {
    this.#options = options;
    options.member.rollCall.answer = (question) => this.#answer(question);
  }

  /**
   * Called once per second while the member is online.
   *
   * @returns the first abandoned schedule of each queue, and how many it has
   */
  check(state: CollectionsState): ReadonlyMap<string, { readonly id: string; readonly count: number }> {
    if (this.#options.member.isLeader) this.#continueSearch(state);
    else this.#endSearch(new Map());
    const found = new Map<string, { id: string; count: number }>();
    for (const [queue, ids] of this.#abandoned) {
      // Only the first is checked each time, because there may be thousands.
      for (const id of ids) {
        if (!this.#options.host.hasSchedule(queue, id) && state.queues.get(queue)?.mark(false, id) !== undefined) {
          found.set(queue, { id, count: ids.size });
          break;
        }
        ids.delete(id);
      }
    }
    return found;
  }

  #continueSearch(state: CollectionsState): void {
    const { clock, member } = this.#options;
    const nowMs = clock.monotonicMs();
    const search = this.#search;
    if (search === undefined) return nowMs < this.#nextSearchAtMs ? undefined : this.#startSearch(state);
    const { answers } = member.rollCall;
    if (answers === undefined)
      return nowMs - search.askedAtMs < ANSWER_WITHIN_MS ? undefined : this.#endSearch(new Map());
    for (const [at, [queue, id]] of search.asked.entries())
      if (answers.every((answer) => answer[at] === 0)) add(search.unopened, queue, id);
    this.#askNext(search);
  }

  #startSearch({ queues }: CollectionsState): void {
    const remaining = [...queues.values()].flatMap((queue) =>
      scheduleMarks(queue)
        .map(({ name }): ScheduleName => [queue.name, name])
        .filter((name) => !this.#options.host.hasSchedule(...name)),
    );
    this.#search = { remaining: remaining.reverse(), asked: [], askedAtMs: 0, unopened: new Map() };
    this.#askNext(this.#search);
  }

  #askNext(search: Search): void {
    const { clock, member } = this.#options;
    if (search.remaining.length === 0) return this.#endSearch(search.unopened);
    const [writer, asked] = [new ByteWriter(), [] as ScheduleName[]];
    while (search.remaining.length > 0 && writer.length < QUESTION_BYTES_MAX) {
      const name = search.remaining.pop() as ScheduleName;
      writer.text(name[0]).text(name[1]);
      asked.push(name);
    }
    search.asked = asked;
    search.askedAtMs = clock.monotonicMs();
    member.rollCall.ask(writer.text("").finish());
  }

  #endSearch(unopened: Schedules): void {
    const { clock, member } = this.#options;
    const before = this.#unopened;
    this.#abandoned = new Map();
    for (const [queue, ids] of unopened)
      for (const id of ids) if (before.get(queue)?.has(id) === true) add(this.#abandoned, queue, id);
    this.#unopened = unopened;
    this.#search = undefined;
    this.#nextSearchAtMs = member.isLeader ? clock.monotonicMs() + SEARCH_EVERY_MS : 0;
  }

  /** @throws DecodeError */
  #answer(question: Uint8Array): Uint8Array {
    const reader = new ByteReader(question);
    const flags: number[] = [];
    for (let queue = reader.text(LIMITS.nameBytesMax); queue !== ""; queue = reader.text(LIMITS.nameBytesMax))
      flags.push(this.#options.host.hasSchedule(queue, reader.text(LIMITS.collectionKeyBytesMax)) ? 1 : 0);
    return Uint8Array.from(flags);
  }
}

function add(schedules: Schedules, queue: string, id: string): void {
  schedules.set(queue, (schedules.get(queue) ?? new Set<string>()).add(id));
}
