import type { Env, Timer } from "../../env/index.ts";
import type { DatagramSocket, Datagrams, HostAndPort } from "../../transport/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { addressOf, newClientId } from "./addresses-and-ids.ts";
import { type DhtQuery, decodeResponse, encodeQuery, type Reply } from "./messages.ts";

/** A query is sent again after this time, and fails after twice this time. */
const RESEND_MS = 1_000;
/** At most 100 queries per second, after a burst that covers one read of all slots. */
const SPACING_MS = 10;
const BURST = 64;
/** libtorrent blocks an address that sends it 50 packets in 10 s. This share leaves room for four nodes behind one NAT. */
const PER_DESTINATION = { queries: 10, windowMs: 10_000 };
const TRANSACTION_BYTES = 4;

export type QueryOutcome = Reply | "error" | "timeout";

export interface AskOptions {
  /** Counts toward the destination's rate limit, but never waits. */
  readonly isUrgent?: boolean;
  /** It replaces a query that has already passed the rate limits. */
  readonly isRepeat?: boolean;
  /** Sent before the query is repeated. Its reply is the outcome if the query itself gets none. */
  readonly fallback?: DhtQuery;
}

interface Pending {
  readonly to: HostAndPort;
  readonly packet: Uint8Array;
  readonly transaction: Uint8Array;
  readonly resolve: (outcome: QueryOutcome) => void;
  timer: Timer | undefined;
  fallback?: { readonly transaction: Uint8Array; reply?: Reply };
}

/** Sends queries, and matches responses to them. It never answers a packet. Its callers bound the number of queries in flight. */
export class Queries {
  readonly id: Uint8Array;
  readonly #env: Env;
  readonly #datagrams: Datagrams;
  readonly #onBug: (cause: unknown) => void;
  readonly #pending = new Set<Pending>();
  /** The last send times for each destination, in ascending order. The least recently used destination comes first. */
  readonly #sendTimes = new Map<string, readonly number[]>();
  #socket: DatagramSocket | undefined;
  #nextSendMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(env: Env, datagrams: Datagrams, onBug: (cause: unknown) => void) {
    this.id = newClientId(env.random);
    this.#env = env;
    this.#datagrams = datagrams;
    this.#onBug = onBug;
  }

  /** Opens the socket unless it is open. @throws the system's error */
  async open(): Promise<void> {
    this.#socket ??= await this.#datagrams.open({ onPacket: (packet, from) => this.#onPacket(packet, from) });
    if (this.#isClosed) await this.#socket.close();
  }

  /** Never rejects. */
  ask(to: HostAndPort, query: DhtQuery, options: AskOptions = {}): Promise<QueryOutcome> {
    const { isUrgent = false, isRepeat = false, fallback } = options;
    if (this.#isClosed) return Promise.resolve("timeout");
    return new Promise((resolve) => {
      const transaction = this.#env.random.bytes(TRANSACTION_BYTES);
      const packet = encodeQuery(query, this.id, transaction);
      const pending: Pending = { to, packet, transaction, resolve, timer: undefined };
      const send = (triesLeft: number): void => {
        if (triesLeft === 0) return this.#finishQuery(pending, pending.fallback?.reply ?? "timeout");
        pending.timer = this.#env.after(RESEND_MS, () => send(triesLeft - 1));
        if (triesLeft === 1 && fallback !== undefined) {
          pending.fallback = { transaction: this.#env.random.bytes(TRANSACTION_BYTES) };
          this.#socket?.send(encodeQuery(fallback, this.id, pending.fallback.transaction), to);
        }
        this.#socket?.send(packet, to);
      };
      const sendAfter = (waitMs: number, next: () => void): void => {
        if (waitMs > 0) pending.timer = this.#env.after(waitMs, next);
        else next();
      };
      this.#pending.add(pending);
      if (isRepeat) send(2);
      else
        sendAfter(this.#reserveDestinationSlot(to, isUrgent), () =>
          sendAfter(isUrgent ? 0 : this.#reserveSendSlot(), () => send(2)),
        );
    });
  }

  /** Ends all queries in flight with a timeout. */
  cancel(): void {
    for (const pending of this.#pending) this.#finishQuery(pending, "timeout");
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.cancel();
    await this.#socket?.close();
  }

  /** Returns how long the next query to this destination must wait. */
  #reserveDestinationSlot(to: HostAndPort, isUrgent: boolean): number {
    const { queries, windowMs } = PER_DESTINATION;
    const nowMs = this.#env.clock.monotonicMs();
    for (const [address, times] of this.#sendTimes) {
      if (Math.max(...times) + windowMs > nowMs) break;
      this.#sendTimes.delete(address);
    }
    const address = addressOf(to);
    const times = this.#sendTimes.get(address) ?? [];
    const oldestMs = isUrgent ? undefined : times.at(-queries);
    const atMs = oldestMs === undefined ? nowMs : Math.max(nowMs, oldestMs + windowMs);
    this.#sendTimes.delete(address);
    this.#sendTimes.set(address, [...times, atMs].sort((a, b) => a - b).slice(-queries));
    return atMs - nowMs;
  }

  /** Returns how long the next query to any destination must wait. */
  #reserveSendSlot(): number {
    const nowMs = this.#env.clock.monotonicMs();
    this.#nextSendMs = Math.max(this.#nextSendMs, nowMs - BURST * SPACING_MS) + SPACING_MS;
    return this.#nextSendMs - nowMs;
  }

  /** Packets from addresses without a query in flight are dropped before they are decoded. */
  #onPacket(packet: Uint8Array, from: HostAndPort): void {
    const asked = [...this.#pending].filter(({ to }) => to.host === from.host && to.port === from.port);
    if (asked.length === 0) return;
    try {
      const { transaction, reply } = decodeResponse(packet);
      for (const pending of asked) {
        const { fallback } = pending;
        if (Buffer.compare(pending.transaction, transaction) === 0) return this.#finishQuery(pending, reply);
        if (fallback === undefined || fallback.reply !== undefined || reply === "error") continue;
        if (Buffer.compare(fallback.transaction, transaction) !== 0) continue;
        fallback.reply = { ...reply, token: undefined, item: undefined };
        // The node is reachable now, so a last try tells lost packets from an ignored query.
        this.#socket?.send(pending.packet, pending.to);
      }
    } catch (cause) {
      if (!(cause instanceof DecodeError)) this.#onBug(cause);
    }
  }

  #finishQuery(pending: Pending, outcome: QueryOutcome): void {
    pending.timer?.cancel();
    this.#pending.delete(pending);
    pending.resolve(outcome);
  }
}
