import type { Env, Timer } from "../../env/index.ts";
import type { DatagramSocket, Datagrams, HostAndPort } from "../../transport/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { addressOf, clientIdAt, newClientId } from "./addresses-and-ids.ts";
import { type DhtQuery, decodeResponse, encodeQuery, type Reply, type Response } from "./messages.ts";
import { type BudgetRequest, type Priority, TrafficBudget } from "./traffic-budget.ts";

/** A query is sent again after this time, and fails after twice this time. */
const RESEND_MS = 1_000;
const TRANSACTION_BYTES = 4;

export type QueryOutcome = Reply | "error" | "timeout";

export interface AskOptions {
  readonly priority?: Priority;
  /** Called when the query has passed the rate limits. */
  readonly onSend?: () => void;
  /** Sent before the query is repeated. Its reply is the outcome if the query itself gets none. */
  readonly fallback?: DhtQuery;
}

interface Pending extends BudgetRequest {
  readonly to: HostAndPort;
  readonly query: DhtQuery;
  readonly transaction: Uint8Array;
  readonly resolve: (outcome: QueryOutcome) => void;
  timer?: Timer;
  packets: number;
  replyBytes: number;
  fallback?: { readonly transaction: Uint8Array; reply?: Reply };
}

/**
 * Sends queries, and matches responses to them. It never answers a packet. Its callers bound the number of queries in
 * flight.
 */
export class Queries {
  id: Uint8Array;
  /** The last error that a DHT node or the system returned for a read and for a write, until the caller resets it. */
  readonly errors: Record<"read" | "write", string | undefined> = { read: undefined, write: undefined };
  readonly #env: Env;
  readonly #datagrams: Datagrams;
  readonly #onBug: (cause: unknown) => void;
  readonly #pending = new Set<Pending>();
  readonly #budget: TrafficBudget;
  #socket: DatagramSocket | undefined;
  /** This node's external address, according to the last response that had one. */
  #seenHost: string | undefined;
  #isClosed = false;

  constructor(
    env: Env,
    datagrams: Datagrams,
    onBug: (cause: unknown) => void,
    budget: TrafficBudget = new TrafficBudget(env),
  ) {
    this.#budget = budget;
    this.id = newClientId(env.random);
    this.#env = env;
    this.#datagrams = datagrams;
    this.#onBug = onBug;
  }

  /**
   * Opens the socket unless it is open.
   *
   * @throws the system's error
   */
  async open(): Promise<void> {
    this.#socket ??= await this.#datagrams.open({ onPacket: (packet, from) => this.#onPacket(packet, from) });
    if (this.#isClosed) await this.#socket.close();
  }

  /** Never rejects. */
  async ask(to: HostAndPort, query: DhtQuery, options: AskOptions = {}): Promise<QueryOutcome> {
    const { id } = this;
    const outcome = await this.#askOnce(to, query, options);
    // A node that enforces BEP 42 rejects the first id, and reports the address from which to derive a valid one.
    return outcome === "error" && Buffer.compare(id, this.id) !== 0 ? this.#askOnce(to, query, options) : outcome;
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

  #askOnce(
    to: HostAndPort,
    query: DhtQuery,
    { priority = "normal", fallback, onSend }: AskOptions,
  ): Promise<QueryOutcome> {
    if (this.#isClosed) return Promise.resolve("timeout");
    return new Promise((resolve) => {
      const attempt = (triesLeft: number): void => {
        if (triesLeft === 0) return this.#finishQuery(pending, pending.fallback?.reply ?? "timeout");
        pending.timer = this.#env.after(RESEND_MS, () => attempt(triesLeft - 1));
        if (triesLeft === 1 && fallback !== undefined) {
          pending.fallback = { transaction: this.#env.random.bytes(TRANSACTION_BYTES) };
          this.#sendPacket(pending, fallback, pending.fallback.transaction);
        }
        this.#sendPacket(pending);
      };
      const send = (): void => {
        onSend?.();
        const waitMs = priority === "normal" ? this.#budget.reserveSendSlot() : 0;
        if (waitMs > 0) pending.timer = this.#env.after(waitMs, () => attempt(2));
        else attempt(2);
      };
      const giveUp = (): void => this.#finishQuery(pending, "timeout");
      const transaction = this.#env.random.bytes(TRANSACTION_BYTES);
      const pending: Pending = { to, query, transaction, priority, send, giveUp, resolve, packets: 0, replyBytes: 0 };
      this.#pending.add(pending);
      this.#budget.request(addressOf(to), pending);
    });
  }

  #sendPacket(pending: Pending, query = pending.query, transaction = pending.transaction): void {
    pending.packets++;
    this.#socket?.send(encodeQuery(query, this.id, transaction), pending.to, ({ message }) =>
      this.#recordError(query, `this host cannot send UDP over IPv4 (${message})`),
    );
  }

  #recordError({ method }: DhtQuery, text: string): void {
    this.errors[method === "put" ? "write" : "read"] = text;
  }

  #onResponse(pending: Pending, { reply, error, seenHost }: Response, bytes: number): void {
    const { id } = this;
    if (seenHost !== undefined) {
      // One node that reports a different address does not change the id, unless it insists.
      if (reply === "error" || seenHost === (this.#seenHost ?? seenHost)) this.id = clientIdAt(id, seenHost);
      this.#seenHost = seenHost;
    }
    if (reply === "error" && Buffer.compare(id, this.id) === 0)
      this.#recordError(pending.query, `${addressOf(pending.to)} replies with the error ${error}`);
    pending.replyBytes = bytes;
    this.#finishQuery(pending, reply);
  }

  /** Packets from addresses without a query in flight are dropped before they are decoded. */
  #onPacket(packet: Uint8Array, from: HostAndPort): void {
    const asked = [...this.#pending].filter(({ to }) => to.host === from.host && to.port === from.port);
    if (asked.length === 0) return;
    try {
      const response = decodeResponse(packet);
      const { transaction, reply } = response;
      for (const pending of asked) {
        const { fallback } = pending;
        if (Buffer.compare(pending.transaction, transaction) === 0)
          return this.#onResponse(pending, response, packet.length);
        if (fallback === undefined || fallback.reply !== undefined || reply === "error") continue;
        if (Buffer.compare(fallback.transaction, transaction) !== 0) continue;
        fallback.reply = { ...reply, token: undefined, item: undefined };
        // The node is reachable now, so a last try tells lost packets from an ignored query.
        this.#sendPacket(pending);
        pending.replyBytes = packet.length;
      }
    } catch (cause) {
      if (!(cause instanceof DecodeError)) this.#onBug(cause);
    }
  }

  #finishQuery(pending: Pending, outcome: QueryOutcome): void {
    pending.timer?.cancel();
    this.#pending.delete(pending);
    // A node that ignores `get` is not libtorrent, and has replied only once.
    const packets = outcome === pending.fallback?.reply ? 1 : pending.packets;
    this.#budget.finish(addressOf(pending.to), pending, { packets, replyBytes: pending.replyBytes });
    pending.resolve(outcome);
  }
}
