// The workload of `counters`. Each compared system only implements a client.
import { randomUUID } from "node:crypto";
import { rateOf } from "./measure.mjs";

const COUNTERS = 256;

/** Subclasses have `open(url)`, which returns a client with `add(name, key)` and `get(name)`. Both resolve with the counter's value. */
export class Counted {
  options;
  /** One for each counter, spread over the servers. */
  #clients;
  #counters = Array.from({ length: COUNTERS }, (_, at) => ({ name: `c${at}`, acknowledged: 0 }));

  constructor(options) {
    this.options = options;
  }

  start() {
    const { urls } = this.options;
    this.#clients = this.#counters.map((_, at) => this.open(urls[at % urls.length]));
  }

  /** Calls per second. A shared client calls each server for an equal time, because on both sides it matters whether that server leads. */
  async rate({ callers, counters, isSeparate }, { durationMs, countMax }) {
    const shared = isSeparate ? [undefined] : this.#clients.slice(0, this.options.urls.length);
    let sum = 0;
    for (const one of shared) {
      const idle = this.#clients
        .slice(0, callers)
        .map((own, at) => ({ client: one ?? own, counter: this.#counters[at % counters] }));
      const add = async () => {
        const caller = idle.pop();
        await caller.client.add(caller.counter.name, randomUUID());
        caller.counter.acknowledged++;
        idle.push(caller);
      };
      sum += (await rateOf(add, { inFlight: callers, durationMs: durationMs / shared.length, countMax })).perSecond;
    }
    return sum / shared.length;
  }

  /** True if each counter equals its acknowledged calls, and a key that is repeated through every server counts once. */
  async isCorrect() {
    const values = await Promise.all(this.#counters.map(({ name }, at) => this.#clients[at].get(name)));
    const [key, repeats] = [randomUUID(), []];
    for (const client of this.#clients.slice(0, this.options.urls.length)) repeats.push(await client.add(key, key));
    return (
      this.#counters.every(({ acknowledged }, at) => values[at] === acknowledged) &&
      repeats.every((value) => value === 1)
    );
  }
}
