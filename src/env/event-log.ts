import type { Clock } from "./env.ts";
import { LIMITS } from "./limits.ts";

/** Something that happened to a node, as names, ids and numbers. */
export type NodeEvent =
  /**
   * A problem started or was resolved. `code` is a `ProblemCode`, and `key` is the problem's key, such as the id of a
   * lost voter.
   */
  | {
      readonly type: "began" | "over";
      readonly code: string;
      readonly key: string;
      readonly group: string | undefined;
    }
  /** A group's leader changed. */
  | { readonly type: "leader"; readonly group: string; readonly leader: string; readonly term: number };

export type LoggedEvent = NodeEvent & {
  /** A sequence number that starts at 1 each time the node starts. */
  readonly number: number;
  /** Unix time in milliseconds. */
  readonly atMs: number;
};

/** Keeps a node's recent events for later inspection. */
export class EventLog {
  readonly #clock: Clock;
  /** The events of each group, the oldest first. Those without a group have the key undefined. */
  readonly #events = new Map<string | undefined, LoggedEvent[]>();
  #count = 0;
  #kept = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(event: NodeEvent): void {
    const own = this.#events.get(event.group) ?? [];
    own.push({ ...event, number: ++this.#count, atMs: this.#clock.wallMs() });
    this.#events.set(event.group, own);
    this.#kept++;
    if (this.#kept > LIMITS.eventsKept) this.#evictOne();
  }

  /** The remembered events from this number on, the oldest first. */
  since(number: number): readonly LoggedEvent[] {
    const events = [...this.#events.values()].flat().filter((event) => event.number >= number);
    return events.sort((a, b) => a.number - b.number);
  }

  /** Evicts the oldest event of the group with the most events, so a busy group never evicts those of a quiet one. */
  #evictOne(): void {
    let most: LoggedEvent[] = [];
    for (const events of this.#events.values()) {
      const isOlder = events.length === most.length && numberOf(events) < numberOf(most);
      if (events.length > most.length || isOlder) most = events;
    }
    const forgotten = most.shift();
    this.#kept--;
    if (most.length === 0) this.#events.delete(forgotten?.group);
  }
}

/** The number of the first event. */
function numberOf([first]: readonly LoggedEvent[]): number {
  return first?.number ?? 0;
}
