import { type AdmissionRule, asList, type Peer } from "../discovery/index.ts";
import { atEndOfTurn, CallMap, LIMITS, mosaikError, type Scope, type Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import {
  candidateOf,
  closeOfDial,
  MatchingDriver,
  type OwnerEffect,
  type PeerLink,
  ProducerSelection,
  type ProducerSelectionEffect,
} from "../matching/index.ts";
import { CLOSE, type LinkClose } from "../wire/index.ts";
import type { ServiceContext } from "./context.ts";
import { MESSAGE, MessageOutbox, MessageReader } from "./messages.ts";
import type { OutgoingCall } from "./outgoing-call.ts";

/** Round trips are measured until the client has made no call for this long. */
const MEASURE_MS = 60_000;

/** A client's link to one server. */
export interface ServerLink {
  readonly id: PeerId;
  readonly link: PeerLink;
  readonly outbox: MessageOutbox;
  /** The calls that the server has not answered, by id. One whose caller gave up is `undefined`, and still counts as open. */
  readonly calls: CallMap<number, OutgoingCall | undefined>;
  /** 0 until the server has admitted this client. */
  concurrency: number;
  /** The slots that the server has reserved. Undefined unless this client is in the server's queue. */
  granted: number | undefined;
  /** The last known round-trip time. */
  rttMs: number;
  /** The id of the last call, so that servers that are equal in all else take turns. */
  lastCall: number;
  /** Recent failed calls, less one for each reply after them. They count as open calls until `failuresUntilMs`. */
  failures: number;
  failuresUntilMs: number;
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
  readonly #o: ServerLinksOptions;
  readonly #selection: ProducerSelection;
  readonly #driver: MatchingDriver<ProducerSelectionEffect>;
  /** The dials and links, by peer. */
  readonly #linked = new Map<PeerId, { readonly dial: AbortController; server?: ServerLink }>();
  /** Links that only wait for answers, so that their peers can be dialled again. Each has a timer that reviews it. */
  readonly #draining = new Map<ServerLink, Timer>();
  readonly #unsubscribe: readonly (() => void)[];
  #stopMeasuring: (() => void) | undefined;
  #isUsed = true;

  constructor(options: ServerLinksOptions) {
    const { context, scope, require } = options;
    const { directory, env } = context;
    const validators = [...asList(require.ticket)];
    this.#o = options;
    this.#selection = new ProducerSelection({
      ...{ rule: require, needsTickets: validators.length > 0, maxProducers: undefined, prefer: undefined },
      random: () => env.random.uint32() / 2 ** 32,
    });
    this.#driver = new MatchingDriver({
      ...{ context, scope, validators },
      core: this.#selection,
      whose: { service: context.service.name, end: "client" },
      perform: (effect) => this.#perform(effect),
    });
    this.#unsubscribe = [
      directory.onChange(({ entry }) => this.#onPeer(entry.id)),
      directory.onRejudge(() => {
        this.#selection.rejudge(this.#driver.nowMs);
        this.#driver.settle();
      }),
      directory.onSelfChange(() => {
        this.#selection.onSelfChanged(this.#driver.nowMs);
        this.#onPeer(directory.selfId);
      }),
      ...(require.maxRttMs === undefined ? [] : [this.measure()]),
    ];
    scope.every(MEASURE_MS, () => {
      if (!this.#isUsed) this.#endMeasuring();
      this.#isUsed = false;
    });
    for (const { id } of directory.serving(context.id)) this.#look(id);
    this.#look(directory.selfId);
    this.#driver.settle();
  }

  get peers(): readonly Peer[] {
    return this.ready.flatMap(({ id }) => this.#o.context.directory.peer(id) ?? this.#selection.peer(id) ?? []);
  }

  /** Every known server, with or without a link. */
  inspect() {
    return this.#selection.inspect().map((view) => {
      const links = [this.#linked.get(view.peer)?.server, ...this.#drainingOf(view.peer)];
      return { ...view, open: links.reduce((sum, server) => sum + (server?.calls.size ?? 0), 0) };
    });
  }

  /** Whether the rule of either side keeps this client from a server. @param to - default: any server */
  isDenied(to: PeerId | undefined): boolean {
    return this.#selection.inspect().some((view) => {
      const isDenied = isRejected(view) || view.lastCode === CLOSE.streamNotAllowed;
      return isDenied && (to === undefined || to === view.peer);
    });
  }

  /** Measures the round trips to the servers, until the returned function is called. */
  measure(): () => void {
    const { directory, id } = this.#o.context;
    return directory.measure(({ services }) => services?.includes(id) === true);
  }

  /** Called for each call. Round trips only matter while there are calls, and a choice of servers. */
  use(): void {
    this.#isUsed = true;
    if (this.ready.length > 1) this.#stopMeasuring ??= this.measure();
  }

  async close(): Promise<void> {
    this.#driver.end();
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#endMeasuring();
    await Promise.all([
      ...[...this.#linked.keys()].map((id) => this.#disconnect(id, CLOSE.success, "the client is closed")),
      ...[...this.#draining.keys()].map((server) => this.#endDraining(server)),
    ]);
  }

  #endMeasuring(): void {
    this.#stopMeasuring?.();
    this.#stopMeasuring = undefined;
  }

  #onPeer(id: PeerId): void {
    this.#look(id);
    this.#driver.settle();
    const server = this.#linked.get(id)?.server;
    if (server === undefined) return;
    server.rttMs = this.#o.context.directory.peer(id)?.rttMs ?? server.rttMs;
    this.#o.onChange();
  }

  #look(id: PeerId): void {
    const { directory, isServedBy } = this.#o.context;
    const candidate = candidateOf(directory, id);
    // A closing server withdraws its announcement before it has answered all calls, so it counts until its link ends.
    const hasLink = this.#linked.has(id) || this.#drainingOf(id).length > 0;
    if (!hasLink && !isServedBy(id)) this.#selection.onGone(id, this.#driver.nowMs);
    else if (candidate === undefined) this.#selection.onLost(id, this.#driver.nowMs);
    else this.#selection.onPeer(candidate, this.#driver.nowMs);
  }

  #perform(effect: OwnerEffect<ProducerSelectionEffect>): void {
    if (effect.type === "disconnect") void this.#disconnect(effect.id, effect.code, effect.reason);
    else if (effect.type === "introduce") this.#o.context.directory.introduce(effect.id);
    else this.#connect(effect.id);
  }

  #connect(id: PeerId): void {
    const { context, scope, onRoom } = this.#o;
    const linked: { readonly dial: AbortController; server?: ServerLink } = { dial: new AbortController() };
    const isCurrent = (): boolean => this.#linked.get(id) === linked;
    const onClose = (close: Pick<LinkClose, "code">): void => {
      if (linked.server !== undefined) void this.#endDraining(linked.server);
      if (!isCurrent()) return;
      this.#forget(id);
      this.#selection.onClosed(id, close, this.#driver.nowMs);
      this.#onPeer(id);
    };
    const onLink = (link: PeerLink): void => {
      const rttMs = context.directory.peer(id)?.rttMs ?? Number.POSITIVE_INFINITY;
      const outbox = new MessageOutbox(link);
      const server: ServerLink = {
        id,
        link,
        outbox,
        calls: new CallMap(),
        concurrency: 0,
        granted: undefined,
        rttMs,
        lastCall: 0,
        failures: 0,
        failuresUntilMs: 0,
      };
      linked.server = server;
      const onFrame = (kind: number, payload: Uint8Array): void => {
        const message = new MessageReader(kind, payload);
        while ((isCurrent() || this.#draining.has(server)) && message.next()) this.#onMessage(server, message);
        onRoom();
      };
      link.start({
        onFrame,
        // A link may drain while a message is being added to it.
        onDrain: () => atEndOfTurn(onRoom),
        onSilent: () => this.#onSilent(server),
        onResponsive: () => this.#onResponsive(server),
        onClose,
      });
      if (!isCurrent()) void link.close(CLOSE.cancelled, "no longer needed");
    };
    this.#linked.set(id, linked);
    scope.spawn(() =>
      context.dial(id, linked.dial.signal).then(onLink, (cause: unknown) => onClose(closeOfDial(cause))),
    );
  }

  #onMessage(server: ServerLink, message: MessageReader): void {
    if (message.type === MESSAGE.accept) {
      if (server.concurrency > 0 || message.number === 0 || this.#draining.has(server)) throw message.unexpected();
      server.concurrency = message.number;
      this.ready = [...this.ready, server];
      if (this.#isUsed) this.use();
      this.#selection.onAccepted(server.id, this.#driver.nowMs);
      this.#driver.settle();
      this.#o.onChange();
      return;
    }
    const { type } = message;
    if (type === MESSAGE.draining || type === MESSAGE.drained) this.#beginDraining(server, message.number);
    if (type !== MESSAGE.draining) this.#o.onMessage(server, message);
    if (type === MESSAGE.drained) void this.#endDraining(server);
  }

  /** Returns whether to keep the link of an unresponsive server, which may be merely blocked. */
  #onSilent(server: ServerLink): boolean {
    if (!isAwaited(server)) return false;
    // No probe shows soon whether a circuit is dead, so the server is dialed again meanwhile.
    if (server.link.relay !== undefined) this.#beginDraining(server, CLOSE.keepAliveTimeout);
    else if (this.ready.includes(server)) this.#retire(server);
    this.#o.onSilent(server);
    return true;
  }

  #onResponsive(server: ServerLink): void {
    this.#o.onResponsive(server);
    if (this.#linked.get(server.id)?.server !== server) return;
    this.ready = [...this.ready, server];
    this.#o.onChange();
    // Its frames come first, because it may be closing.
    atEndOfTurn(this.#o.onRoom);
  }

  #drainingOf(id: PeerId): readonly ServerLink[] {
    return [...this.#draining.keys()].filter((server) => server.id === id);
  }

  /** The selection now treats the link as closed, so it no longer disconnects it if the server stops matching. A timer does. */
  #beginDraining(server: ServerLink, code: number): void {
    if (this.#draining.has(server)) return;
    const review = (): void => {
      const isTrusted = !this.#selection.inspect().some((view) => view.peer === server.id && isRejected(view));
      if (!isAwaited(server) || !isTrusted) void this.#endDraining(server);
    };
    this.#draining.set(server, this.#o.scope.every(LIMITS.revokedCallsGraceMs, review));
    this.#linked.delete(server.id);
    this.#retire(server);
    this.#selection.onClosed(server.id, { code }, this.#driver.nowMs);
    this.#onPeer(server.id);
  }

  async #endDraining(server: ServerLink): Promise<void> {
    this.#draining.get(server)?.cancel();
    if (!this.#draining.delete(server)) return;
    const closed = server.link.close(CLOSE.success, "no longer needed");
    this.#o.onClosed(server);
    this.#onPeer(server.id);
    await closed;
  }

  #retire(server: ServerLink): void {
    this.ready = this.ready.filter((other) => other !== server);
    this.#o.onChange();
  }

  /** Ends a link or a dial from this side. */
  async #disconnect(id: PeerId, code: number, reason: string): Promise<void> {
    const linked = this.#linked.get(id);
    this.#forget(id);
    linked?.dial.abort(mosaikError("closed", reason));
    await linked?.server?.link.close(code, reason);
  }

  #forget(id: PeerId): void {
    const server = this.#linked.get(id)?.server;
    this.#linked.delete(id);
    if (server === undefined) return;
    this.#retire(server);
    this.#o.onClosed(server);
  }
}

/** Whether a caller still waits for an answer from this server. */
function isAwaited({ calls }: ServerLink): boolean {
  return [...calls.values()].some((call) => call !== undefined);
}

/** Whether this client's rule rejects a server. */
function isRejected({ fit, tickets }: ReturnType<ProducerSelection["inspect"]>[number]): boolean {
  return fit === "unfit" || tickets === "refused";
}
