import type { EntryVersion, Peer, PeerRule } from "../discovery/index.ts";
import { assert } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { CLOSE } from "../wire/index.ts";
import { type Candidate, isOlder } from "./candidate.ts";
import { ConsumerPeer } from "./consumer-peer.ts";
import { RuleCheck } from "./rule-check.ts";
import type { TicketVerdict } from "./ticket-review.ts";

/** `tick` must run at least this often, because a timer cannot run for as long as some tickets are valid. */
const RECHECK_MS = 3_600_000;

export type AdmissionDecision =
  | { readonly type: "refuse"; readonly code: number; readonly reason: string }
  /** The consumer has a slot. */
  | { readonly type: "admit" }
  /** The consumer has a slot for now. A later effect decides: `admit` or `remove`. */
  | { readonly type: "wait" };

export type AdmissionEffect<Key> =
  | { readonly type: "admit"; readonly key: Key }
  | { readonly type: "remove"; readonly key: Key; readonly code: number; readonly reason: string }
  /** The driver answers once, through `onVerdict`, with the version of this candidate. */
  | { readonly type: "validate"; readonly id: PeerId; readonly candidate: Candidate };

export interface AdmissionOptions {
  readonly rule: PeerRule;
  readonly needsTickets: boolean;
  /** Counts links, not peers. Undefined: no limit. */
  readonly maxConsumers: number | undefined;
}

/**
 * Decides which consumers a producer serves. It is pure: events go in, effects come out. A key stands for the link of
 * one consumer, and a peer may have several.
 *
 * 1. At most `maxConsumers` consumers have a slot, including those that wait for a verdict.
 * 2. An admitted consumer's peer matches the rule and presents valid tickets, by its newest entry. Otherwise the
 *    consumer is removed.
 * 3. A waiting consumer is admitted or removed in bounded time, even if a validator never answers.
 *
 * A peer that leaves the catalog keeps its slots, because a live link proves more than gossip. The keep-alive of the
 * link ends it if the peer is dead. Until then the last known entry counts, and its tickets expire as usual.
 */
export class ConsumerAdmission<Key> {
  readonly #options: AdmissionOptions;
  readonly #max: number;
  readonly #check: RuleCheck;
  readonly #clients = new Map<PeerId, ConsumerPeer<Key>>();
  readonly #owners = new Map<Key, ConsumerPeer<Key>>();
  /**
   * Clients with events that `#evaluateDueClients` has not seen yet. A producer may have thousands of clients, so a new
   * one must not cost a pass over all of them.
   */
  readonly #touched = new Set<ConsumerPeer<Key>>();
  #effects: AdmissionEffect<Key>[] = [];
  #nowMs = Number.NEGATIVE_INFINITY;
  #isDecided = true;
  /** The earliest time at which a ticket or a measurement may expire. Every client is checked then. */
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#max = options.maxConsumers ?? Number.POSITIVE_INFINITY;
    this.#check = new RuleCheck(options.rule, undefined);
  }

  /** The number of slots taken. */
  get size(): number {
    return this.#owners.size;
  }

  /**
   * Gives a consumer a slot, unless it is rejected; `leave` returns the slot. The checks run in this order: the peer is
   * known, there is room, the rule matches, the tickets are valid.
   * @param key - not in use
   * @param candidate - undefined if the catalog does not have the peer
   */
  enter(key: Key, candidate: Candidate | undefined, nowMs: number): AdmissionDecision {
    assert(!this.#owners.has(key), "a consumer can only take one slot");
    this.#advanceClock(nowMs);
    if (candidate === undefined) return refusal(CLOSE.unknownPeer, "the producer has not discovered this peer yet");
    if (this.#owners.size >= this.#max) return refusal(CLOSE.streamNoCapacity, "the producer has no free slot");
    const client = this.#upsertClient(candidate);
    const objection = client.objection(this.#nowMs);
    if (objection !== undefined) return refusal(client.refusalCode, objection);
    const isSettled = client.isSettled(this.#nowMs);
    this.#clients.set(client.id, client);
    this.#owners.set(key, client);
    this.#touched.add(client);
    client.consumers.set(key, isSettled ? "admitted" : "waiting");
    return { type: isSettled ? "admit" : "wait" };
  }

  /** Called when the link of a consumer has ended. */
  leave(key: Key, nowMs: number): void {
    this.#advanceClock(nowMs);
    this.#removeConsumer(key);
  }

  /** The newest known entry of a peer with a consumer here, even if the peer has left the catalog. */
  peer(id: PeerId): Peer | undefined {
    return this.#clients.get(id)?.candidate.peer;
  }

  /** Called when the entry or the round trip of a peer changed. Peers without a consumer here are ignored. */
  onPeer(candidate: Candidate, nowMs: number): void {
    this.#advanceClock(nowMs);
    if (this.#clients.has(candidate.peer.id)) this.#upsertClient(candidate);
  }

  /** Applies the rule to all peers again, including those that have left the catalog. */
  reevaluate(nowMs: number): void {
    this.#advanceClock(nowMs);
    for (const client of this.#clients.values()) {
      client.reevaluate(this.#check.fit(client.candidate.peer, client.candidate.isTooFar), this.#nowMs);
      this.#touched.add(client);
    }
  }

  /** Called when the peer left the catalog. */
  onGone(id: PeerId, nowMs: number): void {
    this.#advanceClock(nowMs);
    const client = this.#clients.get(id);
    if (client !== undefined) client.isGone = true;
  }

  /**
   * Takes the verdict of the validators on the tickets in this version of the peer's entry. It expires by the monotonic
   * clock.
   */
  onVerdict(id: PeerId, version: EntryVersion, verdict: TicketVerdict, nowMs: number): void {
    this.#advanceClock(nowMs);
    const client = this.#clients.get(id);
    if (client === undefined) return;
    client.review?.answer(version, verdict, this.#nowMs);
    this.#touched.add(client);
  }

  tick(nowMs: number): void {
    this.#advanceClock(nowMs);
  }

  /**
   * Decides, and returns what the driver has to do. After an empty result there is nothing to do until the next event.
   * A removed consumer has lost its slot already.
   */
  takeEffects(): readonly AdmissionEffect<Key>[] {
    if (!this.#isDecided) this.#evaluateDueClients();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** When to call `tick`: immediately, if events came since the last `takeEffects`. Undefined: no need. */
  get nextAtMs(): number | undefined {
    if (!this.#isDecided) return this.#nowMs;
    return this.#dueMs === Number.POSITIVE_INFINITY ? undefined : Math.min(this.#dueMs, this.#nowMs + RECHECK_MS);
  }

  /** The first error that `where` threw, returned once. */
  takeProblem(): { readonly cause: unknown } | undefined {
    return this.#check.takeProblem();
  }

  #advanceClock(nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    this.#isDecided = false;
  }

  /** Finds or creates the client of a peer, and updates it if this candidate is newer. */
  #upsertClient(candidate: Candidate): ConsumerPeer<Key> {
    const nowMs = this.#nowMs;
    const known = this.#clients.get(candidate.peer.id);
    // A peer that left the catalog and came back may have restarted its version count.
    if (known !== undefined && !known.isGone && isOlder(candidate, known.candidate)) return known;
    const fit = this.#check.fit(candidate.peer, candidate.isTooFar);
    const client = known ?? new ConsumerPeer(candidate, fit, { needsTickets: this.#options.needsTickets, nowMs });
    if (known === undefined) return client;
    known.update(candidate, fit, nowMs);
    this.#touched.add(known);
    return known;
  }

  #evaluateDueClients(): void {
    const isDue = this.#nowMs >= this.#dueMs;
    const clients = isDue ? [...this.#clients.values()] : [...this.#touched];
    if (isDue) this.#dueMs = Number.POSITIVE_INFINITY;
    this.#touched.clear();
    for (const client of clients) {
      client.review?.tick(this.#nowMs);
      if (client.consumers.size > 0) this.#evaluateClient(client);
      if (client.isForgettable) this.#forgetClient(client);
      else for (const atMs of client.dates) if (atMs > this.#nowMs) this.#dueMs = Math.min(this.#dueMs, atMs);
    }
    this.#isDecided = true;
  }

  #evaluateClient(client: ConsumerPeer<Key>): void {
    const { id, review, candidate, consumers } = client;
    const reason = client.objection(this.#nowMs);
    if (reason !== undefined) {
      for (const key of [...consumers.keys()]) {
        this.#removeConsumer(key);
        this.#effects.push({ type: "remove", key, code: client.refusalCode, reason });
      }
      return;
    }
    if (review?.isWanted(this.#nowMs)) {
      review.ask(this.#nowMs);
      this.#effects.push({ type: "validate", id, candidate });
    }
    if (!client.isSettled(this.#nowMs)) return;
    for (const [key, verdict] of consumers) {
      if (verdict === "admitted") continue;
      consumers.set(key, "admitted");
      this.#effects.push({ type: "admit", key });
    }
  }

  /** The peer may have come back and have a new client. */
  #forgetClient(client: ConsumerPeer<Key>): void {
    if (this.#clients.get(client.id) === client) this.#clients.delete(client.id);
  }

  #removeConsumer(key: Key): void {
    const client = this.#owners.get(key);
    if (client === undefined) return;
    this.#owners.delete(key);
    client.consumers.delete(key);
    this.#touched.add(client);
  }
}

function refusal(code: number, reason: string): AdmissionDecision {
  return { type: "refuse", code, reason };
}
