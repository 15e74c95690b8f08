import type { NamedPeer } from "../discovery/index.ts";
import { LIMITS } from "../env/index.ts";
import type { ReportedEvent } from "./event-schema.ts";
import { aheadMs, type Survey } from "./survey.ts";

/** What the surveys of one command have found so far, including what no node reports any more. */
export interface Remembered {
  /** By id, with the time of the node's last answer. */
  readonly nodes: ReadonlyMap<string, NamedPeer & { readonly answeredMs?: number | undefined }>;
  /** The names of groups, by id. */
  readonly groups: ReadonlyMap<string, string>;
  readonly events: readonly RememberedEvent[];
}

/** An event and the id of the node that reported it, with its time on this host's clock. */
export interface RememberedEvent extends ReportedEvent {
  readonly by: string;
}

const NAMES_MAX = 4 * LIMITS.surveyNodesMax;
const EVENTS_MAX = 16 * LIMITS.eventsKept;

/** Keeps names and events after the nodes that reported them have stopped. Once it is full, the oldest are dropped. */
export class SurveyMemory {
  readonly #nodes = new Map<string, NamedPeer & { readonly answeredMs?: number | undefined }>();
  readonly #groups = new Map<string, string>();
  #events = new Map<string, RememberedEvent>();

  /** Adds a survey, and returns it together with all that is remembered. */
  add(survey: Survey): Survey & { readonly remembered: Remembered } {
    const { reports, atMs } = survey;
    const answered = new Set(reports.map(({ id }) => id));
    // A node's own report comes last, because it is the most recent.
    for (const { id, name, addresses } of [...reports.flatMap(({ peers }) => peers), ...reports]) {
      const answeredMs = answered.has(id) ? atMs : this.#nodes.get(id)?.answeredMs;
      if (name !== "") keep(this.#nodes, id, { id, name, address: addresses[0], answeredMs });
    }
    for (const { id, name } of reports.flatMap(({ groups }) => groups)) {
      if (name !== undefined) keep(this.#groups, id, name);
    }
    for (const report of reports) {
      for (const event of report.events) {
        const own = { ...event, by: report.id };
        this.#events.set(JSON.stringify(own), { ...own, atMs: event.atMs + aheadMs(report) });
      }
    }
    if (this.#events.size > EVENTS_MAX)
      this.#events = new Map([...this.#events].sort(([, a], [, b]) => a.atMs - b.atMs).slice(-EVENTS_MAX));
    return { ...survey, remembered: { nodes: this.#nodes, groups: this.#groups, events: [...this.#events.values()] } };
  }
}

/** Sets an entry. If the map is then too large, the entry that was set longest ago is dropped. */
function keep<Value>(map: Map<string, Value>, id: string, value: Value): void {
  map.delete(id);
  map.set(id, value);
  if (map.size > NAMES_MAX) map.delete(map.keys().next().value as string);
}
