/** A small world, as states and the steps between them. */
export interface Model<S, V extends string> {
  readonly start: S;
  readonly stepsFrom: (state: S) => ModelSteps<S, V>;
  /** Two states have one key if the same can happen from both. */
  readonly keyOf: (state: S) => string | number;
  /** The state reaches the goal of the world. */
  readonly isGood: (state: S) => boolean;
}

export interface ModelStep<S, V extends string> {
  readonly action: string;
  readonly state: S;
  readonly violation?: V;
}

export interface ModelSteps<S, V extends string> extends Iterable<ModelStep<S, V>> {
  /** The bounds of the model left out a step that might lead further. */
  readonly isCut?: boolean;
}

export interface Exploration<V extends string> {
  readonly states: number;
  readonly steps: number;
  /** The number of good states. Without any, the exploration proves nothing. */
  readonly good: number;
  /** The first violation, nearest to the start. */
  readonly violation: { readonly kind: V; readonly trace: readonly string[] } | undefined;
  /** The way to a state from which no good state can be reached, whatever happens. */
  readonly stuck: readonly string[] | undefined;
}

interface Known {
  readonly number: number;
  readonly from: Known | undefined;
  readonly action: string;
}

/** Explores all states, breadth first. Ends at the first violation of a kind that is looked for. */
export function explore<S, V extends string>(
  { start, stepsFrom, keyOf, isGood }: Model<S, V>,
  lookFor: readonly V[],
  statesMax = 1_000_000,
): Exploration<V> {
  const all: Known[] = [{ number: 0, from: undefined, action: "" }];
  const known = new Map<string | number, Known>([[keyOf(start), all[0] as Known]]);
  const graph = new Graph();
  let frontier: { readonly state: S; readonly at: Known }[] = [{ state: start, at: all[0] as Known }];
  const report = (rest: Pick<Exploration<V>, "violation" | "stuck">): Exploration<V> => {
    return { states: all.length, steps: graph.size, good: graph.good, ...rest };
  };
  while (frontier.length > 0) {
    const next: typeof frontier = [];
    for (const { state, at } of frontier) {
      const steps = stepsFrom(state);
      if (steps.isCut === true) graph.hope(at.number);
      for (const { action, state: reached, violation } of steps) {
        if (violation !== undefined && lookFor.includes(violation)) {
          return report({ violation: { kind: violation, trace: [...traceTo(at), action] }, stuck: undefined });
        }
        const key = keyOf(reached);
        const seen = known.get(key);
        const to = seen ?? { number: all.length, from: at, action };
        graph.add(at.number, to.number);
        if (seen !== undefined) continue;
        known.set(key, to);
        all.push(to);
        if (isGood(reached)) graph.reward(to.number);
        next.push({ state: reached, at: to });
      }
    }
    frontier = next;
    if (all.length > statesMax) throw new Error(`more than ${statesMax} states`);
  }
  const stuck = graph.firstHopeless(all.length);
  return report({ violation: undefined, stuck: stuck === undefined ? undefined : traceTo(all[stuck] as Known) });
}

/** The steps between states. It finds states from which no good state can be reached. */
class Graph {
  readonly #from: number[] = [];
  readonly #to: number[] = [];
  readonly #hopeful: number[] = [];
  good = 0;

  get size(): number {
    return this.#from.length;
  }

  add(from: number, to: number): void {
    this.#from.push(from);
    this.#to.push(to);
  }

  /** Counts a state as good, since the model does not know what follows it. */
  hope(state: number): void {
    this.#hopeful.push(state);
  }

  reward(state: number): void {
    this.good++;
    this.#hopeful.push(state);
  }

  /** The lowest number of a state from which no hopeful state can be reached. */
  firstHopeless(states: number): number | undefined {
    const { starts, sources } = this.#reversed(states);
    const isHopeful = new Uint8Array(states);
    const stack: number[] = [];
    const mark = (state: number): void => {
      if (isHopeful[state] === 1) return;
      isHopeful[state] = 1;
      stack.push(state);
    };
    for (const state of this.#hopeful) mark(state);
    for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
      const end = starts[state + 1] as number;
      for (let at = starts[state] as number; at < end; at++) mark(sources[at] as number);
    }
    const first = isHopeful.indexOf(0);
    return first < 0 ? undefined : first;
  }

  /** The sources of all steps, sorted by target, and the place where the sources of each target begin. */
  #reversed(states: number): { readonly starts: Uint32Array; readonly sources: Uint32Array } {
    const starts = new Uint32Array(states + 2);
    for (const to of this.#to) starts[to + 2] = (starts[to + 2] as number) + 1;
    for (let state = 2; state < starts.length; state++) {
      starts[state] = (starts[state] as number) + (starts[state - 1] as number);
    }
    const sources = new Uint32Array(this.#from.length);
    this.#to.forEach((to, edge) => {
      const place = starts[to + 1] as number;
      starts[to + 1] = place + 1;
      sources[place] = this.#from[edge] as number;
    });
    return { starts, sources };
  }
}

function traceTo(state: Known): string[] {
  const trace: string[] = [];
  for (let at: Known | undefined = state; at?.from !== undefined; at = at.from) trace.push(at.action);
  return trace.reverse();
}
