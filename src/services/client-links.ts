import type { AdmissionRule, Peer } from "../discovery/index.ts";
import { atEndOfTurn, CallMap, LIMITS, type Scope, SHUTDOWN, type Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { AcceptingSide, type PeerLink } from "../matching/index.ts";
import { CLOSE } from "../wire/index.ts";
import type { SlotUser } from "./concurrency-slots.ts";
import type { ServiceContext } from "./context.ts";
import { MESSAGE, MessageOutbox, MessageReader } from "./messages.ts";
import type { RunningCall } from "./running-call.ts";

/** A server's link to one client. */
export interface ClientLink extends SlotUser {
  readonly link: PeerLink;
  /** The calls that are queued or running, by id. */
  readonly calls: CallMap<number, RunningCall>;
  /** The number of `calls` that have not been aborted. */
  awaited: number;
  /** Undefined until the client is admitted. */
  peer: Peer | undefined;
  /** Set once the link takes no more calls. It closes this way when `awaited` is 0. */
  end: { readonly code: number; readonly reason: string } | undefined;
  /** Set once `drained` is sent. Calling it ends the wait for the client to read its replies. */
  stopWaiting: (() => void) | undefined;
  /** Set if the link has to close soon, even if its client is still reading replies. */
  isHurried: boolean;
}

export interface ClientLinksOptions {
  readonly context: ServiceContext;
  readonly scope: Scope;
  readonly require: AdmissionRule;
  readonly concurrency: number;
  /** @throws DecodeError */
  readonly onFrame: (client: ClientLink, messages: MessageReader) => void;
  /** Called when a slow client has read its replies. */
  readonly onRoom: () => void;
  /** Called when a link stops taking calls. */
  readonly onDraining: (client: ClientLink) => void;
  /** Called when a client that no longer matches the rule has had its time to finish. */
  readonly onRevoked: (client: ClientLink) => void;
  readonly onClosed: (client: ClientLink) => void;
}

/**
 * The links of a server. It admits the clients that match the server's rule, and drains the links of those that no
 * longer do.
 *
 * The calls of such a client get only a second. A client that rejects a server does not wait for its replies, because
 * it no longer trusts them.
 */
export class ClientLinks {
  readonly all = new Set<ClientLink>();
  readonly #options: ClientLinksOptions;
  readonly #acceptor: AcceptingSide<ClientLink>;
  readonly #closing = new Set<Promise<void>>();

  constructor(options: ClientLinksOptions) {
    const { context, scope, require } = options;
    this.#options = options;
    this.#acceptor = new AcceptingSide({
      ...{ context, scope, require },
      whose: { service: context.service.name, end: "server" },
      maxConsumers: LIMITS.serviceLinksMax,
      onAdmitted: (client) => this.#admitClient(client),
      onRevoked: (client, code, reason) => this.#revokeClient(client, code, reason),
      onChange: (id) => this.#onPeerChange(id),
    });
  }

  add(link: PeerLink): void {
    const { onFrame, onRoom } = this.#options;
    const client: ClientLink = {
      link,
      outbox: new MessageOutbox(link),
      calls: new CallMap(),
      awaited: 0,
      requestBytes: 0,
      peer: undefined,
      end: undefined,
      stopWaiting: undefined,
      isHurried: false,
    };
    this.all.add(client);
    link.start({
      onFrame: (kind, payload) => onFrame(client, new MessageReader(kind, payload)),
      // A link may drain while a message is being added to it.
      onDrain: () => atEndOfTurn(onRoom),
      // Even without open calls: a blocked client may have replies to read, or calls that it has not written yet.
      onSilent: () => true,
      onClose: () => this.#removeClient(client),
    });
    const decision = this.#acceptor.enter(client, link.remoteId);
    if (decision.type === "refuse") this.drain(client, decision.code, decision.reason);
    else if (decision.type === "admit") this.#admitClient(client);
    this.#acceptor.settle();
  }

  /** Starts no more calls from this client, and closes its link once the running ones are answered. */
  drain(client: ClientLink, code: number, reason: string): void {
    if (client.end !== undefined) return;
    client.end = { code, reason };
    client.outbox.add(MESSAGE.draining, 0, code);
    this.#options.onDraining(client);
    this.closeIfDrained(client);
  }

  /** Call it when `awaited` has decreased. */
  closeIfDrained(client: ClientLink): void {
    const { end, link, outbox } = client;
    if (end === undefined || client.awaited > 0 || client.stopWaiting !== undefined || !link.isOpen) return;
    // `drained` promises that unanswered calls did not start, so handlers that ignore their signal need an answer now.
    for (const id of client.calls.keys()) outbox.add(MESSAGE.aborted, id);
    outbox.add(MESSAGE.drained);
    outbox.flush();
    const closing = new Promise<void>((resolve) => this.#closeOnceRead(client, end, resolve));
    this.#closing.add(closing);
    void closing.then(() => this.#closing.delete(closing));
  }

  /** A client closes the link when it gets `drained`. One with a long way to go gets time while it keeps reading. */
  #closeOnceRead(
    client: ClientLink,
    { code, reason }: NonNullable<ClientLink["end"]>,
    resolve: (closed: Promise<void>) => void,
  ): void {
    const { link } = client;
    const { serviceChunkBytes, closeTimeoutMs } = LIMITS;
    const { repliesMs } = SHUTDOWN.release;
    let leftBytes = link.queuedBytes;
    let timer: Timer | undefined;
    const close = (): void => {
      timer?.cancel();
      resolve(link.close(code, reason, link.queuedBytes > serviceChunkBytes ? repliesMs : closeTimeoutMs));
    };
    client.stopWaiting = close;
    if (client.isHurried || leftBytes <= serviceChunkBytes) return close();
    timer = this.#options.scope.every(repliesMs, () => {
      if (leftBytes - link.queuedBytes < serviceChunkBytes) close();
      leftBytes = link.queuedBytes;
    });
  }

  /** Limits the time that a client has to read its last replies. */
  hurry(client: ClientLink): void {
    client.isHurried = true;
    client.stopWaiting?.();
  }

  /** Drains the links of other nodes, or all links. */
  drainAll(which: "remote" | "all"): void {
    for (const client of [...this.all]) {
      if (which === "all" || client.link.remoteId !== this.#options.context.directory.selfId) {
        this.drain(client, CLOSE.gracefulShutdown, "the server is closed");
      }
    }
  }

  /**
   * Call it once all links are drained. Resolves when the clients have read their replies, or the time for that is up.
   */
  async close(): Promise<void> {
    this.#acceptor.stop();
    await Promise.all(this.#closing);
  }

  #admitClient(client: ClientLink): void {
    if (client.end !== undefined) return;
    client.peer = this.#acceptor.peer(client.link.remoteId);
    client.outbox.add(MESSAGE.accept, 0, this.#options.concurrency);
  }

  #revokeClient(client: ClientLink, code: number, reason: string): void {
    this.drain(client, code, reason);
    this.#options.scope.after(LIMITS.revokedCallsGraceMs, () => {
      this.hurry(client);
      this.#options.onRevoked(client);
    });
  }

  #removeClient(client: ClientLink): void {
    client.stopWaiting?.();
    this.all.delete(client);
    this.#acceptor.leave(client);
    this.#options.onClosed(client);
  }

  #onPeerChange(id: PeerId | undefined): void {
    const peer = id === undefined ? undefined : this.#acceptor.peer(id);
    if (peer === undefined) return;
    for (const client of this.all) if (client.peer?.id === id) client.peer = peer;
  }
}
