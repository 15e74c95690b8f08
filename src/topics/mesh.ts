import type { AdmissionRule } from "../discovery/index.ts";
import type { Scope } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { AcceptingSide, type Dial, type DialClose, DialingSide, type PeerLink } from "../matching/index.ts";
import type { StreamContext } from "../streams/index.ts";
import { LinkRefused } from "../transport/index.ts";
import { type AcceptDecision, CLOSE, DecodeError } from "../wire/index.ts";
import { encodeTopicHello, TOPIC_FRAME, TOPIC_PROTOCOL, type TopicHello } from "./messages.ts";
import type { TopicLink } from "./topic-link.ts";

/**
 * The node with the lower id dials. The other one dials after this time, because it may be reachable in only one
 * direction.
 */
const FALLBACK_DIAL_MS = 500;
const NOTHING = new Uint8Array(0);
const DUPLICATE = "the nodes already have a link";

export interface TopicMeshOptions {
  readonly context: StreamContext;
  readonly scope: Scope;
  /** The name in the log. */
  readonly name: string;
  readonly hello: TopicHello;
  readonly require: AdmissionRule;
  /** Called when both ends have admitted each other. */
  readonly open: (link: PeerLink) => TopicLink;
  /**
   * Called when a link that was opened has ended.
   *
   * @param isClean - no message of the peer was lost unnoticed, or it no longer matters
   */
  readonly onLost: (id: PeerId, isClean: boolean) => void;
  /** Called when `links` or `pending` may have changed. */
  readonly onChange: () => void;
}

/**
 * Keeps one link to each peer that has opened the topic and satisfies the rule. Both ends apply their rule, whichever
 * of them dials.
 */
export class TopicMesh {
  readonly links = new Map<PeerId, TopicLink>();
  isClosed = false;
  readonly #options: TopicMeshOptions;
  readonly #dialer: DialingSide<Dial>;
  readonly #acceptor: AcceptingSide<PeerLink>;
  /** The connection behind each of `links`. */
  readonly #current = new Map<PeerId, PeerLink>();
  /** The links that peers dialed, admitted or not. */
  readonly #incoming = new Set<PeerLink>();
  #hasWarned = false;

  constructor(options: TopicMeshOptions) {
    const { context, scope, name, require, onChange } = options;
    this.#options = options;
    this.#dialer = new DialingSide({
      ...{ context, scope, require, onChange },
      whose: { stream: name, end: "consumer" },
      rechecksOnClose: false,
      isAnnounced: (id) => this.#needsDial(id),
      measure: () => context.directory.measure(({ streams }) => streams.includes(options.hello.topic)),
      extend: (dial) => dial,
      connect: (id, signal) => this.#dial(id, signal),
      onLink: (dial, link) => this.#onDialed(dial, link),
      onEnded: ({ id, link }, close) => {
        if (close?.code === CLOSE.streamMismatch) this.#warnOfCodec(id);
        if (link !== undefined) this.#drop(link, close);
      },
    });
    this.#acceptor = new AcceptingSide({
      ...{ context, scope, require, onChange },
      whose: { stream: name, end: "producer" },
      maxConsumers: undefined,
      onAdmitted: (link) => this.#admit(link),
      onRevoked: (link, code, reason) => this.#reject(link, code, reason),
    });
  }

  start(): void {
    this.#dialer.start(this.#options.context.directory.producing(this.#options.hello.topic));
  }

  /** The peers without a link that will probably have one soon. */
  get pending(): readonly PeerId[] {
    return this.#dialer.pending.filter((id) => !this.links.has(id));
  }

  /** Checks the hello of an incoming link, without keeping any state for it. */
  accept({ codec }: TopicHello, from: PeerId): AcceptDecision {
    const ours = this.#options.hello.codec;
    if (codec !== ours) {
      this.#warnOfCodec(from);
      return { refuse: CLOSE.streamMismatch, reason: `this node uses codec ${ours}` };
    }
    if (this.#acceptor.isKnown(from)) return { payload: NOTHING };
    return { refuse: CLOSE.unknownPeer, reason: "this node has not discovered the peer yet" };
  }

  onIncoming(link: PeerLink): void {
    this.#incoming.add(link);
    this.#startLink(link, (close) => {
      this.#drop(link, close);
      this.#incoming.delete(link);
      this.#acceptor.leave(link);
      this.#dialer.refresh(link.remoteId);
    });
    const verdict = this.#acceptor.enter(link, link.remoteId);
    if (verdict.type === "refuse") this.#reject(link, verdict.code, verdict.reason);
    else if (verdict.type === "admit") this.#admit(link);
    this.#acceptor.settle();
  }

  /** @param timeoutMs - how long the peers have to read what the links still hold */
  async close(timeoutMs: number): Promise<void> {
    const reason = "the topic is closed";
    this.isClosed = true;
    this.#dialer.stop();
    this.#acceptor.stop();
    const links = new Set([...this.#current.values(), ...this.#incoming]);
    const closing = [...links].map((link) => link.close(CLOSE.gracefulShutdown, reason, timeoutMs));
    for (const link of links) this.#drop(link);
    await Promise.all([...closing, ...this.#dialer.disconnectAll(reason)]);
  }

  #needsDial(id: PeerId): boolean {
    const { context, hello } = this.#options;
    if (id === context.directory.selfId || this.#current.has(id)) return false;
    return context.directory.get(id)?.streams.includes(hello.topic) === true;
  }

  async #dial(id: PeerId, signal: AbortSignal): Promise<PeerLink> {
    const { context, scope, hello } = this.#options;
    const { endpoint, directory } = context;
    if (directory.selfId > id) await scope.sleep(FALLBACK_DIAL_MS, signal);
    if (!this.#needsDial(id)) throw new LinkRefused({ code: CLOSE.cancelled, reason: DUPLICATE, by: "us" });
    const addresses = directory.get(id)?.addresses ?? [];
    return endpoint.dial({ id, addresses }, TOPIC_PROTOCOL, { signal, payload: () => encodeTopicHello(hello) });
  }

  #onDialed(dial: Dial, link: PeerLink): void {
    const onAccept = (): void => {
      if (this.#dialer.isCurrent(dial) && this.#adopt(link)) this.#dialer.onAccepted(dial.id);
    };
    this.#startLink(link, (close) => this.#dialer.onClosed(dial, close), onAccept);
  }

  #startLink(link: PeerLink, onClose: (close: DialClose) => void, onAccept?: () => void): void {
    const id = link.remoteId;
    const opened = (): TopicLink | undefined => (this.#current.get(id) === link ? this.links.get(id) : undefined);
    link.start({
      onFrame: (kind, payload) => {
        const open = opened();
        const isUnknown = kind >= TOPIC_FRAME.skippable && (kind !== TOPIC_FRAME.sequences || open === undefined);
        if (isUnknown || (open === undefined && !link.isOpen)) return;
        if (open !== undefined) open.onFrame(kind, payload);
        else if (kind === TOPIC_FRAME.accept && onAccept !== undefined) onAccept();
        else throw new DecodeError(`a frame of kind ${kind} arrived before the peer was admitted`);
      },
      onDrain: () => opened()?.onDrain(),
      onClose,
    });
  }

  #admit(link: PeerLink): void {
    if (link.isOpen) this.#adopt(link);
  }

  #reject(link: PeerLink, code: number, reason: string): void {
    this.#drop(link);
    void link.close(code, reason);
  }

  /**
   * Makes this the link to its peer. If both nodes have dialed, both keep the link of the lower id. Otherwise the newer
   * link wins.
   */
  #adopt(link: PeerLink): boolean {
    const { context, open, onChange } = this.#options;
    const id = link.remoteId;
    const isFromLowerId = (one: PeerLink): boolean => this.#incoming.has(one) === id < context.directory.selfId;
    const previous = this.#current.get(id);
    if (previous !== undefined) {
      const loser = isFromLowerId(previous) && !isFromLowerId(link) ? link : previous;
      this.#drop(loser);
      void loser.close(CLOSE.cancelled, DUPLICATE);
      if (loser === link) return false;
    }
    if (this.#incoming.has(link)) link.send(TOPIC_FRAME.accept, NOTHING);
    this.#current.set(id, link);
    this.links.set(id, open(link));
    onChange();
    return true;
  }

  #drop(link: PeerLink, close?: DialClose): void {
    const id = link.remoteId;
    if (this.#current.get(id) !== link) return;
    const isRead = this.links.get(id)?.end() === true;
    this.links.delete(id);
    this.#current.delete(id);
    this.#options.onLost(
      id,
      this.isClosed || (isRead && close?.by === "peer" && close.code === CLOSE.gracefulShutdown),
    );
  }

  #warnOfCodec(id: PeerId): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const fields = { stream: this.#options.name, peer: UniqueId.short(id) };
    const problem = "a peer uses a different codec for this topic, so no messages are exchanged with it";
    this.#options.context.logger.warn(fields, `${problem}; use codecs with the same name`);
  }
}
