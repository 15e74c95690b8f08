/** A scheduled event. */
export interface TimedEvent {
  readonly timeUs: number;
  /** Breaks ties: of two events at one time the one scheduled first runs first. */
  readonly sequence: number;
}

/** A priority queue of events, the earliest first (binary heap). */
export class EventQueue<E extends TimedEvent> {
  readonly #heap: E[] = [];

  /** The event that is due first. */
  get first(): E | undefined {
    return this.#heap[0];
  }

  /** In no particular order. */
  get all(): readonly E[] {
    return this.#heap;
  }

  push(event: E): void {
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const above = (at - 1) >> 1;
      const parent = heap[above] as E;
      if (isBefore(parent, event)) break;
      heap[at] = parent;
      at = above;
    }
    heap[at] = event;
  }

  pop(): E | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last !== undefined && heap.length > 0) this.#siftDown(last);
    return first;
  }

  #siftDown(event: E): void {
    const heap = this.#heap;
    let at = 0;
    for (;;) {
      const left = 2 * at + 1;
      if (left >= heap.length) break;
      const right = left + 1;
      const below = right < heap.length && isBefore(heap[right] as E, heap[left] as E) ? right : left;
      const child = heap[below] as E;
      if (isBefore(event, child)) break;
      heap[at] = child;
      at = below;
    }
    heap[at] = event;
  }
}

function isBefore(a: TimedEvent, b: TimedEvent): boolean {
  return a.timeUs < b.timeUs || (a.timeUs === b.timeUs && a.sequence < b.sequence);
}
