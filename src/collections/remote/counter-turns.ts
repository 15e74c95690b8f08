import { deferred } from "../../env/index.ts";
import type { CheckedAdd } from "../member/sum-guards.ts";
import { type CollectionsState, textOfKey } from "../state/index.ts";

type Counter = Pick<CheckedAdd, "collection" | "key">;

interface Round {
  /** How many requests each session has in the line. Copies of a request can overlap. */
  readonly clients: Map<number, number>;
  readonly ended: Promise<unknown>;
  readonly end: () => void;
}

/**
 * The sessions of this gateway that wait in the group's line for a guarded counter.
 *
 * If each took its own turn, a counter would serve one request per round trip, and a busy line would never drain. So
 * new requests wait here until the earlier ones are done, then take adjacent places, and share one turn.
 */
export class CounterTurns {
  readonly #rounds = new Map<string, Round>();

  /** Resolves when the requests that are in the line have left it. Undefined if there are none. */
  whenFree(counter: Counter): Promise<unknown> | undefined {
    return this.#rounds.get(idOf(counter))?.ended;
  }

  /** @returns a function to call once the request has ended */
  enter(counter: Counter, client: number): () => void {
    const id = idOf(counter);
    const round = this.#rounds.get(id) ?? newRound();
    const { clients } = round;
    this.#rounds.set(id, round);
    clients.set(client, (clients.get(client) ?? 0) + 1);
    return () => {
      const left = (clients.get(client) as number) - 1;
      if (left > 0) clients.set(client, left);
      else clients.delete(client);
      if (clients.size > 0) return;
      this.#rounds.delete(id);
      round.end();
    };
  }

  /** Whether it is the turn of another session of this gateway, and only such sessions are ahead of this one. */
  sharesTurn(line: CollectionsState["line"], counter: Counter, client: number): boolean {
    const clients = this.#rounds.get(idOf(counter))?.clients;
    let hasTurn = false;
    for (const place of line.placesAt(counter.collection, counter.key)) {
      if (place.client === client) return hasTurn;
      if (clients?.has(place.client) !== true) return false;
      hasTurn ||= line.isFirst(place.client, place.number);
      if (!hasTurn) return false;
    }
    return false;
  }
}

function newRound(): Round {
  const { promise, resolve } = deferred();
  return { clients: new Map(), ended: promise, end: resolve };
}

function idOf({ collection, key }: Counter): string {
  return `${collection.length}/${collection}${textOfKey(key)}`;
}
