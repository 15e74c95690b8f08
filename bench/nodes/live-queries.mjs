// A member of `live-queries`, with one state machine in memory and default options. It uses only the public API.
import { setTimeout as sleep } from "node:timers/promises";
import { BaseMember } from "./base-member.mjs";
import { built } from "./measure.mjs";

const { defineMachine, MosaikError } = await built("index.js");

const SHOWS = 1_000;
const SEATS = 20;
/** How long the readers may take to reach the last result. */
const CATCH_UP_MS_MAX = 20_000;

const Shows = defineMachine("shows", {
  state: () => ({ shows: Array.from({ length: SHOWS }, () => Array(SEATS).fill(0)) }),
  commands: { book: ({ shows }, { show, seat }) => ++shows[show][seat] },
  queries: { seats: ({ shows }, show) => shows[show] },
});

export class LiveMember extends BaseMember {
  async join(expect) {
    this.group = this.network.groups.join("bench", { machine: Shows, expect });
    await this.group.when.online();
  }

  /**
   * Sends commands at a fixed rate, while this member's readers each follow one of the shows that the commands change.
   *
   * @param {{ readers: number, shows: number, method: "subscribe" | "watch", perSecond: number, durationMs: number }} load
   * @returns the commands per second, their p99 in ms, and the number of readers that did not reach the last result
   */
  async run({ readers, shows, method, perSecond, durationMs }) {
    const stop = new AbortController();
    const views = Array.from({ length: readers }, (_, at) => ({ show: at % shows, json: undefined }));
    const follow = method === "watch" ? this.#watch : this.#subscribe;
    const loops = Promise.allSettled(views.map((view) => follow.call(this, view, stop.signal)));
    await this.#countStale(views);
    const figures = await this.#sendCommands(shows, perSecond, durationMs);
    const stale = await this.#countStale(views);
    stop.abort();
    await loops;
    return { ...figures, stale };
  }

  async #subscribe(view, signal) {
    for await (const { result } of this.group.subscribe({ seats: view.show }, { signal }))
      view.json = JSON.stringify(result);
  }

  /** Queries again after each command that concerns its show. */
  async #watch(view, signal) {
    const events = this.group.watch({ signal });
    let position;
    const refresh = async () => {
      const answer = await this.group.query({ seats: view.show }, { consistency: "weak" });
      [position, view.json] = [answer.position, JSON.stringify(answer.result)];
    };
    await refresh();
    for await (const event of events)
      if (event.type === "reset" || (event.position > position && event.input.show === view.show)) await refresh();
  }

  /** Latency counts from when a command was due, so a stall counts for every command that it delays. */
  async #sendCommands(shows, perSecond, durationMs) {
    const [startMs, calls, times] = [performance.now(), [], []];
    const total = (perSecond * durationMs) / 1_000;
    const send = async (count, dueMs) => {
      try {
        await this.group.execute({ book: { show: count % shows, seat: count % SEATS } });
        times.push(performance.now() - dueMs);
      } catch (error) {
        // It lowers the rate.
        if (!MosaikError.is(error, "overloaded", "outcome-unknown", "group-offline")) throw error;
      }
    };
    while (calls.length < total) {
      const dueMs = startMs + (calls.length * 1_000) / perSecond;
      if (dueMs > performance.now()) await sleep(1);
      else calls.push(send(calls.length, dueMs));
    }
    await Promise.all(calls);
    times.sort((a, b) => a - b);
    const rate = (times.length * 1_000) / (performance.now() - startMs);
    return { rate, p99: times[Math.ceil(0.99 * times.length) - 1] };
  }

  /** Waits until all readers have the current result, and returns how many never got it. */
  async #countStale(views) {
    const current = new Map();
    for (const { show } of views)
      if (!current.has(show)) current.set(show, JSON.stringify((await this.group.query({ seats: show })).result));
    const count = () => views.filter(({ show, json }) => json !== current.get(show)).length;
    for (const endMs = performance.now() + CATCH_UP_MS_MAX; count() > 0 && performance.now() < endMs; ) await sleep(20);
    return count();
  }
}
