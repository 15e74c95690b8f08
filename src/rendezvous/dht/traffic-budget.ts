import type { Env, Random, Timer } from "../../env/index.ts";

/**
 * libtorrent bans an address at 50 packets in 10 s, and newer versions at 8,192 bytes of replies. Four nodes behind one
 * NAT share that.
 */
const WINDOW_MS = 10_000;
const SHARE = { packets: 10, urgentPackets: 11, bytes: 1_950 };
/** A query in flight may still be repeated. */
const PACKETS_PER_QUERY = 3;
/** Estimates: the first reply of a DHT node, and what a record adds to a reply. */
const REPLY_BYTES = { first: 600, record: 300 };
/** At most 100 queries per second, after a burst that covers one read of all slots. */
const SPACING_MS = 10;
const BURST = 64;

/**
 * `urgent` queries overtake the others. `immediate` ones count, but never wait: the share leaves room for one `put`.
 */
export type Priority = "normal" | "urgent" | "immediate";

export interface BudgetRequest {
  readonly priority: Priority;
  send(): void;
  /** Called instead of `send` if the destination has used up the share without a single reply. */
  giveUp(): void;
}

export interface Cost {
  readonly packets: number;
  /** The size of one reply, or 0 if none arrived. */
  readonly replyBytes: number;
}

interface Destination {
  readonly waiting: Set<BudgetRequest>;
  readonly inFlight: Set<BudgetRequest>;
  /** The queries that ended within the window, oldest first. */
  spent: readonly (Cost & { readonly priority: Priority; readonly untilMs: number })[];
  timer?: Timer | undefined;
}

/** Limits what all searches of one node send to each DHT node, and what they make it reply. */
export class TrafficBudget {
  readonly #env: Env;
  readonly #shares: number;
  /** By address, the least recently used first. */
  readonly #destinations = new Map<string, Destination>();
  #nextSendMs = Number.NEGATIVE_INFINITY;

  constructor(env: Env, shares = 1) {
    this.#env = env;
    this.#shares = shares;
  }

  /** Every request must be followed by `finish`. */
  request(address: string, request: BudgetRequest): void {
    const nowMs = this.#env.clock.monotonicMs();
    for (const [key, { waiting, inFlight, spent }] of this.#destinations) {
      if (waiting.size + inFlight.size > 0 || spent.some(({ untilMs }) => untilMs > nowMs)) break;
      this.#destinations.delete(key);
    }
    const destination = this.#destinations.get(address) ?? { waiting: new Set(), inFlight: new Set(), spent: [] };
    this.#destinations.delete(address);
    this.#destinations.set(address, destination);
    if (request.priority === "immediate") return start(destination, request);
    destination.waiting.add(request);
    this.#sendWaiting(destination);
  }

  /** Records what a request has cost, or cancels one that still waits. */
  finish(address: string, request: BudgetRequest, cost: Cost): void {
    const destination = this.#destinations.get(address);
    if (destination === undefined) return;
    const untilMs = this.#env.clock.monotonicMs() + WINDOW_MS;
    destination.waiting.delete(request);
    if (destination.inFlight.delete(request) && cost.packets > 0)
      destination.spent = [...destination.spent, { ...cost, priority: request.priority, untilMs }];
    // The delay lets a `put` follow its `get`, and a closing search cancel all its requests.
    this.#scheduleSend(destination, 0);
  }

  /** Returns how long the next query to any destination must wait. */
  reserveSendSlot(): number {
    const nowMs = this.#env.clock.monotonicMs();
    this.#nextSendMs = Math.max(this.#nextSendMs, nowMs - BURST * SPACING_MS) + SPACING_MS;
    return this.#nextSendMs - nowMs;
  }

  #sendWaiting(destination: Destination): void {
    const nowMs = this.#env.clock.monotonicMs();
    const spent = destination.spent.filter(({ untilMs }) => untilMs > nowMs);
    destination.spent = spent;
    for (;;) {
      const next = nextOf(destination, this.#env.random);
      if (next === undefined || !this.#hasRoom(destination, next)) break;
      start(destination, next);
    }
    if (destination.inFlight.size === 0 && spent.every(({ replyBytes }) => replyBytes === 0))
      for (const request of destination.waiting) if (request.priority === "normal") request.giveUp();
    this.#scheduleSend(destination, (spent[0]?.untilMs ?? nowMs + WINDOW_MS) - nowMs);
  }

  #scheduleSend(destination: Destination, delayMs: number): void {
    destination.timer?.cancel();
    destination.timer =
      destination.waiting.size === 0 ? undefined : this.#env.after(delayMs, () => this.#sendWaiting(destination));
  }

  #hasRoom({ spent, inFlight }: Destination, { priority }: BudgetRequest): boolean {
    const sizes = spent
      .filter((one) => one.replyBytes > 0 && one.priority !== "immediate")
      .map((one) => one.replyBytes);
    const expected =
      sizes.length === 0
        ? REPLY_BYTES.first
        : Math.max(...sizes, Math.min(REPLY_BYTES.first, Math.min(...sizes) + REPLY_BYTES.record));
    const packets = spent.reduce((sum, one) => sum + one.packets, inFlight.size * PACKETS_PER_QUERY + 1);
    const bytes = spent.reduce((sum, one) => sum + one.packets * one.replyBytes, (inFlight.size + 1) * expected);
    const packetsMax = priority === "urgent" ? SHARE.urgentPackets : SHARE.packets;
    return packets <= this.#shares * packetsMax && bytes <= this.#shares * SHARE.bytes;
  }
}

function start({ waiting, inFlight }: Destination, request: BudgetRequest): void {
  waiting.delete(request);
  inFlight.add(request);
  request.send();
}

/**
 * Urgent requests come first, but each window has room for a normal one, so that reads always end. The order is random,
 * because all lookups start at the same nodes, and the last lookup would otherwise wait at each of them.
 */
function nextOf({ waiting, inFlight, spent }: Destination, random: Random): BudgetRequest | undefined {
  const isReadDue =
    spent.some(({ replyBytes }) => replyBytes > 0) &&
    [...spent, ...inFlight].every(({ priority }) => priority !== "normal");
  const preferred = isReadDue ? "normal" : "urgent";
  const choices = [...waiting].filter(({ priority }) => priority === preferred);
  return choices.length === 0 ? [...waiting][0] : choices[random.uint32() % choices.length];
}
