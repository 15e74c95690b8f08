import type { AdmissionRule, Peer } from "../discovery/index.ts";
import { atEndOfTurn, CallMap, LIMITS, type Scope, type Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { type Dial, DialingSide, type PeerLink } from "../matching/index.ts";
import { isPunched } from "../transport/index.ts";
import { CLOSE } from "../wire/index.ts";
import type { ServiceContext } from "./context.ts";
import { MESSAGE, MessageOutbox, MessageReader } from "./messages.ts";
import type { OutgoingCall } from "./outgoing-call.ts";
import { ServerHealth } from "./server-health.ts";

/** Round trips are measured until the client has made no call for this long. */
const MEASURE_MS = 60_000;

/** A client's link to one server. */
export interface ServerLink {
  readonly id: PeerId;
  readonly link: PeerLink;
  readonly outbox: MessageOutbox;
  /**
   * The calls that the server has not answered, by id. One whose caller gave up is `undefined`, and still counts as
   * open.
   */
  readonly calls: CallMap<number, OutgoingCall | undefined>;
  /** 0 until the server has admitted this client. */
  concurrency: number;
  /** The slots that the server has reserved. Undefined unless this client is in the server's queue. */
  granted: number | undefined;
  /** The last known round-trip time. */
  rttMs: number;
  /** The id of the last call, so that servers that are equal in all else take turns. */
  lastCall: number;
  readonly health: ServerHealth;
  /**
   * Abandoned `calls` that no longer count as load, because the server has recovered while their handlers still hang.
   */
  forgiven: number;
}

interface ServerDial extends Dial {
  /** Undefined while the dial is in flight. */
  server: ServerLink | undefined;
}

export interface ServerLinksOptions {
  readonly context: ServiceContext;
  readonly scope: Scope;
  readonly require: AdmissionRule;
  /** @throws DecodeError */
  readonly onMessage: (server: ServerLink, message: MessageReader) => void;
  /** Called when a server may have room for more calls. */
  readonly onRoom: () => void;
  /** Called when `ready` or one of its peers has changed. */
  readonly onChange: () => void;
  /** Called in each keep-alive interval while a server is unresponsive. It has left `ready`, but may still answer. */
  readonly onSilent: (server: ServerLink) => void;
  /** Called when it responds again, before it returns to `ready`. */
  readonly onResponsive: (server: ServerLink) => void;
  /** Called once for each link. No message follows. */
  readonly onClosed: (server: ServerLink) => void;
}

/** The links of a client: one to each server that matches the client's rule. */
export class ServerLinks {
  /** The servers that have admitted this client, and are neither draining nor unresponsive. */
  ready: readonly ServerLink[] = [];
  readonly #options: ServerLinksOptions;
  readonly #dialer: DialingSide<ServerDial>;
  /** Links that only wait for answers, so that their peers can be dialled again. Each has a timer that reviews it. */
  readonly #draining = new Map<ServerLink, Timer>();
  /** Outlives a link, because a server that blocks or crashes loses its link with each failure. */
  readonly #health = new Map<PeerId, ServerHealth>();
  #stopMeasuring: (() => void) | undefined;
  #isUsed = true;

  constructor(options: ServerLinksOptions) {
    const { context, scope, require } = options;
    this.#options = options;
    this.#dialer = new DialingSide<ServerDial>({
      ...{ context, scope, require },
      whose: { service: context.service.name, end: "client" },
      rechecksOnClose: true,
      isAnnounced: context.isServedBy,
      hasDetached: (id) => this.#drainingLinksOf(id).length > 0,
      measure: () => this.measure(),
      extend: (dial) => ({ ...dial, server: undefined }),
      connect: context.dial,
      onLink: (dial, link) => this.#onLink(dial, link),
      onEnded: (dial) => this.#onEnded(dial),
      onChange: (id) => this.#refreshServerRtt(id),
    });
    scope.every(MEASURE_MS, () => {
      if (!this.#isUsed) this.#stopMeasuringRoundTrips();
      this.#isUsed = false;
      for (const id of this.#health.keys())
        if (!this.#dialer.dials.has(id) && !context.isServedBy(id)) this.#health.delete(id);
    });
    this.#dialer.start(context.directory.serving(context.id));
  }

  get peers(): readonly Peer[] {
    return this.ready.flatMap(({ id }) => this.#dialer.peer(id) ?? []);
  }

  /** Every known server, with or without a link. */
  inspect() {
    return this.#dialer.inspect().map((view) => {
      const links = [this.#dialer.dials.get(view.peer)?.server, ...this.#drainingLinksOf(view.peer)];
      return { ...view, open: links.reduce((sum, server) => sum + (server?.calls.size ?? 0), 0) };
    });
  }

  /**
   * Whether the rule of either side keeps this client from a server.
   *
   * @param to - default: any server
   */
  isDenied(to: PeerId | undefined): boolean {
    return this.#dialer.inspect().some((view) => {
      const isDenied = isRejected(view) || view.lastCode === CLOSE.streamNotAllowed;
      return isDenied && (to === undefined || to === view.peer);
    });
  }

  /** Measures the round trips to the servers, until the returned function is called. */
  measure(): () => void {
    const { directory, id } = this.#options.context;
    return directory.measure(({ services }) => services?.includes(id) === true);
  }

  /** Called for each call. Round trips only matter while there are calls, and a choice of servers. */
  use(): void {
    this.#isUsed = true;
    if (this.ready.length > 1) this.#stopMeasuring ??= this.measure();
  }

  async close(): Promise<void> {
    this.#dialer.stop();
    this.#stopMeasuringRoundTrips();
    await Promise.all([
      ...this.#dialer.disconnectAll("the client is closed"),
      ...[...this.#draining.keys()].map((server) => this.#endDraining(server)),
    ]);
  }

  #stopMeasuringRoundTrips(): void {
    this.#stopMeasuring?.();
    this.#stopMeasuring = undefined;
  }

  #refreshServerRtt(id: PeerId | undefined): void {
    const server = id === undefined ? undefined : this.#dialer.dials.get(id)?.server;
    if (server === undefined) return;
    server.rttMs = this.#options.context.directory.peer(server.id)?.rttMs ?? server.rttMs;
    this.#options.onChange();
  }

  #onLink(dial: ServerDial, link: PeerLink): void {
    const { context, onRoom } = this.#options;
    const health = this.#health.get(dial.id) ?? new ServerHealth();
    this.#health.set(dial.id, health);
    const server: ServerLink = {
      id: dial.id,
      link,
      outbox: new MessageOutbox(link),
      calls: new CallMap(),
      concurrency: 0,
      granted: undefined,
      rttMs: context.directory.peer(dial.id)?.rttMs ?? Number.POSITIVE_INFINITY,
      lastCall: 0,
      health,
      forgiven: 0,
    };
    dial.server = server;
    const isInUse = (): boolean => this.#dialer.isCurrent(dial) || this.#draining.has(server);
    link.start({
      onFrame: (kind, payload) => {
        const message = new MessageReader(kind, payload);
        while (isInUse() && message.next()) this.#onMessage(server, message);
        onRoom();
      },
      // A link may drain while a message is being added to it.
      onDrain: () => atEndOfTurn(onRoom),
      onSilent: () => this.#onUnresponsive(server),
      onResponsive: () => this.#onResponsive(server),
      onClose: (close) => {
        void this.#endDraining(server);
        this.#dialer.onClosed(dial, close);
      },
    });
  }

  #onMessage(server: ServerLink, message: MessageReader): void {
    if (message.type === MESSAGE.accept) {
      if (server.concurrency > 0 || message.number === 0 || this.#draining.has(server)) throw message.unexpected();
      server.concurrency = message.number;
      this.ready = [...this.ready, server];
      if (this.#isUsed) this.use();
      this.#dialer.onAccepted(server.id);
      this.#options.onChange();
      return;
    }
    const { type } = message;
    if (type === MESSAGE.draining || type === MESSAGE.drained) this.#beginDraining(server, message.number);
    if (type !== MESSAGE.draining) this.#options.onMessage(server, message);
    if (type === MESSAGE.drained) void this.#endDraining(server);
  }

  /** Returns whether to keep the link of an unresponsive server, which may be merely blocked. */
  #onUnresponsive(server: ServerLink): boolean {
    if (!isAwaited(server)) return false;
    // No probe shows soon whether a circuit or a punched connection is dead, so the server is dialed again meanwhile.
    if (server.link.relay !== undefined || isPunched(server.link)) this.#beginDraining(server, CLOSE.keepAliveTimeout);
    else if (this.ready.includes(server)) this.#removeFromReady(server);
    this.#options.onSilent(server);
    return true;
  }

  #onResponsive(server: ServerLink): void {
    this.#options.onResponsive(server);
    if (this.#dialer.dials.get(server.id)?.server !== server) return;
    this.ready = [...this.ready, server];
    this.#options.onChange();
    // Its frames come first, because it may be closing.
    atEndOfTurn(this.#options.onRoom);
  }

  #drainingLinksOf(id: PeerId): readonly ServerLink[] {
    return [...this.#draining.keys()].filter((server) => server.id === id);
  }

  /**
   * The dialer now treats the link as closed, so it no longer disconnects it if the server stops matching. A timer
   * does.
   */
  #beginDraining(server: ServerLink, code: number): void {
    if (this.#draining.has(server)) return;
    // A server that closes in good order may return with a fix.
    if (code !== CLOSE.keepAliveTimeout) this.#health.delete(server.id);
    const review = (): void => {
      const isTrusted = !this.#dialer.inspect().some((view) => view.peer === server.id && isRejected(view));
      if (!isAwaited(server) || !isTrusted) void this.#endDraining(server);
    };
    this.#draining.set(server, this.#options.scope.every(LIMITS.revokedCallsGraceMs, review));
    this.#removeFromReady(server);
    this.#dialer.detach(server.id, code);
  }

  async #endDraining(server: ServerLink): Promise<void> {
    this.#draining.get(server)?.cancel();
    if (!this.#draining.delete(server)) return;
    const closed = server.link.close(CLOSE.success, "no longer needed");
    this.#options.onClosed(server);
    this.#dialer.refresh(server.id);
    await closed;
  }

  #removeFromReady(server: ServerLink): void {
    this.ready = this.ready.filter((other) => other !== server);
    this.#options.onChange();
  }

  #onEnded({ server }: ServerDial): void {
    if (server === undefined) return;
    this.#removeFromReady(server);
    this.#options.onClosed(server);
  }
}

/** Whether a caller still waits for an answer from this server. */
export function isAwaited({ calls }: ServerLink): boolean {
  for (const call of calls.values()) if (call !== undefined) return true;
  return false;
}

/** Whether this client's rule rejects a server. */
function isRejected({ fit, tickets }: ReturnType<DialingSide<Dial>["inspect"]>[number]): boolean {
  return fit === "unfit" || tickets === "refused";
}
