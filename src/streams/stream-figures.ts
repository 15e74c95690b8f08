import { newStreamCounters, type StreamCounters } from "./context.ts";

/** Counts the activity of a node's streams. Open streams are counted one by one, and closed ones together. */
export class StreamFigures {
  readonly #closed = newStreamCounters();
  readonly #open = new Map<string, { readonly counters: StreamCounters; uses: number }>();

  /** Returns the counters of a stream, for a producer or consumer that opens. */
  begin(stream: string): StreamCounters {
    const known = this.#open.get(stream) ?? { counters: newStreamCounters(), uses: 0 };
    this.#open.set(stream, known);
    known.uses++;
    return known.counters;
  }

  /** Called once for each `begin`, when its producer or consumer counts nothing more. */
  end(stream: string): void {
    const known = this.#open.get(stream);
    if (known === undefined || --known.uses > 0) return;
    this.#open.delete(stream);
    addTo(this.#closed, known.counters);
  }

  /** Returns a copy of the counters of each open stream, by its name. */
  get each(): Map<string, StreamCounters> {
    return new Map([...this.#open].map(([stream, { counters }]) => [stream, { ...counters }]));
  }

  get total(): StreamCounters {
    const total = { ...this.#closed };
    for (const { counters } of this.#open.values()) addTo(total, counters);
    return total;
  }
}

function addTo(total: StreamCounters, added: StreamCounters): void {
  for (const name of Object.keys(total) as (keyof StreamCounters)[]) total[name] += added[name];
}
