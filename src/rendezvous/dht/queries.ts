import type { Env, Timer } from "../../env/index.ts";
import type { DatagramSocket, Datagrams, HostAndPort } from "../../transport/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { newClientId } from "./contacts.ts";
import { type DhtQuery, decodeResponse, encodeQuery, type Reply } from "./messages.ts";

/** A query is sent again after this time, and fails after twice this time. */
const RESEND_MS = 1_000;
/** At most 100 queries per second, after a burst that covers one read of all slots. */
const SPACING_MS = 10;
const BURST = 64;
const TRANSACTION_BYTES = 4;

export type QueryOutcome = Reply | "error" | "timeout";

interface Pending {
  readonly to: HostAndPort;
  readonly transaction: Uint8Array;
  readonly resolve: (outcome: QueryOutcome) => void;
  timer: Timer | undefined;
}

/** Sends queries, and matches responses to them. It never answers a packet. Its callers bound the number of queries in flight. */
export class Queries {
  readonly id: Uint8Array;
  readonly #env: Env;
  readonly #datagrams: Datagrams;
  readonly #onBug: (cause: unknown) => void;
  readonly #pending = new Set<Pending>();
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
    this.#socket ??= await this.#datagrams.open({ onPacket: (packet, from) => this.#receive(packet, from) });
    if (this.#isClosed) await this.#socket.close();
  }

  /** Never rejects. A `put` skips the rate limit, because there are few of them and `close` cannot wait. */
  ask(to: HostAndPort, query: DhtQuery): Promise<QueryOutcome> {
    if (this.#isClosed) return Promise.resolve("timeout");
    return new Promise((resolve) => {
      const transaction = this.#env.random.bytes(TRANSACTION_BYTES);
      const packet = encodeQuery(query, this.id, transaction);
      const pending: Pending = { to, transaction, resolve, timer: undefined };
      const send = (triesLeft: number): void => {
        if (triesLeft === 0) return this.#finish(pending, "timeout");
        pending.timer = this.#env.after(RESEND_MS, () => send(triesLeft - 1));
        this.#socket?.send(packet, to);
      };
      this.#pending.add(pending);
      const waitMs = query.method === "put" ? 0 : this.#reserve();
      if (waitMs > 0) pending.timer = this.#env.after(waitMs, () => send(2));
      else send(2);
    });
  }

  /** Ends all queries in flight with a timeout. */
  cancel(): void {
    for (const pending of this.#pending) this.#finish(pending, "timeout");
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.cancel();
    await this.#socket?.close();
  }

  /** Returns how long the next query must wait. */
  #reserve(): number {
    const nowMs = this.#env.clock.monotonicUs() / 1_000;
    this.#nextSendMs = Math.max(this.#nextSendMs, nowMs - BURST * SPACING_MS) + SPACING_MS;
    return this.#nextSendMs - nowMs;
  }

  /** Packets from addresses without a query in flight are dropped before they are decoded. */
  #receive(packet: Uint8Array, from: HostAndPort): void {
    const asked = [...this.#pending].filter(({ to }) => to.host === from.host && to.port === from.port);
    if (asked.length === 0) return;
    try {
      const { transaction, reply } = decodeResponse(packet);
      const pending = asked.find((one) => Buffer.compare(one.transaction, transaction) === 0);
      if (pending !== undefined) this.#finish(pending, reply);
    } catch (cause) {
      if (!(cause instanceof DecodeError)) this.#onBug(cause);
    }
  }

  #finish(pending: Pending, outcome: QueryOutcome): void {
    pending.timer?.cancel();
    this.#pending.delete(pending);
    pending.resolve(outcome);
  }
}
