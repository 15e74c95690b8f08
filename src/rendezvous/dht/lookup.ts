import type { Clock } from "../../env/index.ts";
import { addressOf, type Contact, distanceOf } from "./addresses-and-ids.ts";
import { countsOnce, type DhtEntrance, usableContacts } from "./bootstrap-routers.ts";
import type { Item } from "./messages.ts";
import type { Queries, QueryOutcome } from "./queries.ts";

/**
 * An item is stored on this many nodes, the closest to its target. It is also the number of queries that a lookup has
 * in flight.
 */
const CLOSEST = 8;
const QUERIES_MAX = 128;
/** In a small DHT all lookups ask the same nodes, so they wait for the traffic budget. */
const DURATION_MAX_MS = { public: 30_000, private: 180_000 };
/**
 * Dead contacts are common in the public DHT, so a lookup fails only if two thirds of the closest nodes are
 * unresponsive.
 */
const UNRESPONSIVE_MAX = 2 * CLOSEST;
/** Nodes that timed out or store no items are skipped for this long. */
const SKIP_MS = 5 * 60_000;

/** A node that has answered, and that stores items. */
export interface Holder extends Contact {
  readonly token: Uint8Array;
  readonly item: Item | undefined;
}

export interface LookupResult {
  /** The closest nodes that answered, at most 8. */
  readonly holders: readonly Holder[];
  /** The number of nodes among them that did not answer. */
  readonly missing: number;
  /** The number of copies that make a majority of the nodes which should hold the item. */
  readonly quorum: number;
  /** Enough of the closest nodes answered, so a missing item does not exist. */
  readonly isComplete: boolean;
}

export interface LookupContext {
  readonly queries: Queries;
  readonly clock: Clock;
  readonly entrance: DhtEntrance;
  readonly signal: AbortSignal;
  /** Called with the item of every reply, even from a node that is not among the closest. */
  onItem(item: Item): void;
}

interface Candidate {
  contact: Contact;
  distance: string;
  /** `useless`: it answered but stores no items, or shares its public host with a holder. */
  state: "new" | "asked" | "timeout" | "useless" | Holder;
  /** The contacts in its reply. */
  named: readonly Candidate[];
}

type Failure = "timeout" | "useless";
/** By address. */
type Skipped = ReadonlyMap<string, { readonly state: Failure; readonly untilMs: number }>;

/**
 * The nodes around one target. Each lookup starts at the closest nodes of the previous one, so it usually takes 8
 * queries.
 */
export class Neighborhood {
  readonly #target: Uint8Array;
  #closest: readonly Contact[] = [];
  #hasFailed = false;
  /** Holds only candidates of the last lookup. */
  #skipped: Skipped = new Map();

  constructor(target: Uint8Array) {
    this.#target = target;
  }

  /** Makes the next lookup start at the entrance too, and skip no node. */
  distrust(): void {
    this.#hasFailed = true;
    this.#skipped = new Map();
  }

  async lookUp(context: LookupContext): Promise<LookupResult> {
    const nowMs = context.clock.monotonicMs();
    const skipped = new Map([...this.#skipped].filter(([, { untilMs }]) => untilMs > nowMs));
    // A node that answered the previous lookup may just have lost packets.
    const recent = new Set(this.#closest.map(addressOf));
    const lookup = new Lookup(this.#target, context, skipped, recent);
    const isWarm = !this.#hasFailed && this.#closest.length === CLOSEST;
    const result = await lookup.run([...this.#closest, ...(isWarm ? [] : context.entrance.contacts)]);
    const failures = lookup.failures().filter(([address]) => !recent.has(address));
    if (result.holders.length > 0) this.#closest = result.holders;
    this.#hasFailed = false;
    this.#skipped = new Map(
      failures.map(([address, state]) => [address, skipped.get(address) ?? { state, untilMs: nowMs + SKIP_MS }]),
    );
    return result;
  }
}

/** One iterative lookup (BEP 5): it queries the closest known nodes until they have all answered. */
class Lookup {
  readonly #target: Uint8Array;
  readonly #context: LookupContext;
  readonly #skipped: Skipped;
  /** The addresses of the previous holders. */
  readonly #recent: ReadonlySet<string>;
  /** By address. Bounded by the limits on queries and on contacts per reply. */
  readonly #candidates = new Map<string, Candidate>();

  constructor(target: Uint8Array, context: LookupContext, skipped: Skipped, recent: ReadonlySet<string>) {
    this.#target = target;
    this.#context = context;
    this.#skipped = skipped;
    this.#recent = recent;
  }

  async run(start: readonly Contact[]): Promise<LookupResult> {
    const { clock, signal, entrance } = this.#context;
    const endUs = clock.monotonicUs() + DURATION_MAX_MS[entrance.isPublic ? "public" : "private"] * 1_000;
    const inFlight = new Map<Candidate, Promise<readonly [Candidate, QueryOutcome]>>();
    let queriesLeft = QUERIES_MAX;
    for (const contact of start) this.#addCandidate(contact);
    for (;;) {
      const closest = this.#sortedByDistance().filter(({ state }) => state !== "timeout" && state !== "useless");
      const open = closest.slice(0, CLOSEST).filter(({ state }) => typeof state === "string");
      if (open.length === 0) return this.#buildResult(true);
      for (const candidate of open) {
        const mayAsk = inFlight.size < CLOSEST && queriesLeft > 0 && clock.monotonicUs() < endUs;
        if (candidate.state !== "new" || !mayAsk) continue;
        queriesLeft--;
        inFlight.set(candidate, this.#queryNode(candidate));
      }
      if (inFlight.size === 0) return this.#buildResult(false);
      const [candidate, outcome] = await Promise.race(inFlight.values());
      signal.throwIfAborted();
      inFlight.delete(candidate);
      this.#recordQueryOutcome(candidate, outcome);
    }
  }

  failures(): readonly (readonly [string, Failure])[] {
    return [...this.#candidates].flatMap(([address, { state }]) =>
      state === "timeout" || state === "useless" ? [[address, state] as const] : [],
    );
  }

  /** Nodes without BEP 44 ignore or reject `get`. They are alive, and `find_node` gets their contacts. */
  async #queryNode(candidate: Candidate): Promise<readonly [Candidate, QueryOutcome]> {
    const { queries, signal } = this.#context;
    const { contact } = candidate;
    candidate.state = "asked";
    const fallback = { method: "find_node", target: this.#target } as const;
    const options = this.#recent.has(addressOf(contact)) ? {} : { fallback };
    const outcome = await queries.ask(contact, { method: "get", target: this.#target }, options);
    if (outcome !== "error" || signal.aborted) return [candidate, outcome];
    const reply = await queries.ask(contact, fallback);
    return [candidate, typeof reply === "string" ? outcome : { ...reply, token: undefined }];
  }

  /** The closest claimed id counts until the node answers, so a false id cannot hide a node. */
  #addCandidate(contact: Contact): Candidate {
    const address = addressOf(contact);
    const distance = distanceOf(contact.id, this.#target);
    const state = this.#skipped.get(address)?.state ?? "new";
    const candidate = this.#candidates.get(address) ?? { contact, distance, state, named: [] };
    if (candidate.state === "new" && distance < candidate.distance) Object.assign(candidate, { contact, distance });
    this.#candidates.set(address, candidate);
    return candidate;
  }

  #recordQueryOutcome(candidate: Candidate, outcome: QueryOutcome): void {
    if (typeof outcome === "string") {
      candidate.state = outcome === "timeout" ? "timeout" : "useless";
      return;
    }
    const { host, port } = candidate.contact;
    const { id, token, item } = outcome;
    const isRepeated =
      countsOnce(candidate.contact, this.#context.entrance) &&
      [...this.#candidates.values()].some(({ state }) => typeof state !== "string" && state.host === host);
    candidate.state = token === undefined || isRepeated ? "useless" : { host, port, id, token, item };
    candidate.distance = distanceOf(id, this.#target);
    candidate.named = usableContacts(outcome, this.#context.entrance).map((contact) => this.#addCandidate(contact));
    if (item !== undefined) this.#context.onItem(item);
  }

  #sortedByDistance(): readonly Candidate[] {
    return [...this.#candidates.values()].sort((a, b) =>
      a.distance < b.distance ? -1 : Number(a.distance > b.distance),
    );
  }

  /**
   * Some nodes invent contacts. So a contact is no sign of a failing DHT if only one node has named it, and none of
   * that node's contacts answered.
   */
  #fakeContacts(): ReadonlySet<Candidate> {
    const lists = [...this.#candidates.values()].map(({ named }) => named).filter((named) => named.length > 0);
    const dead = lists.filter((named) => named.every(({ state }) => state === "timeout" || state === "new"));
    return new Set(dead.flat().filter((one) => lists.filter((named) => named.includes(one)).length === 1));
  }

  /**
   * With fewer than 8 holders the lookup has tried every node that it knows, and needs answers from a majority of them.
   */
  #buildResult(hasConverged: boolean): LookupResult {
    const holders: Holder[] = [];
    const timeouts: Candidate[] = [];
    for (const candidate of this.#sortedByDistance()) {
      if (holders.length === CLOSEST) break;
      if (typeof candidate.state !== "string") holders.push(candidate.state);
      else if (candidate.state === "timeout") timeouts.push(candidate);
    }
    const invented = holders.length > 1 ? this.#fakeContacts() : new Set();
    const missing = timeouts.filter((candidate) => !invented.has(candidate)).length;
    const isEnough =
      holders.length === CLOSEST
        ? missing < UNRESPONSIVE_MAX
        : !this.#context.entrance.isPublic && holders.length > missing;
    const quorum = Math.floor(Math.min(CLOSEST, holders.length + missing) / 2) + 1;
    return { holders, missing, quorum, isComplete: hasConverged && isEnough };
  }
}
