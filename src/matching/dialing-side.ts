import { type AdmissionRule, asList, type Peer, type PeerEntry } from "../discovery/index.ts";
import { mosaikError, type Scope } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { LinkRefused } from "../transport/index.ts";
import { CLOSE, type LinkClose } from "../wire/index.ts";
import { candidateOf, type MatchingContext, MatchingDriver, type OwnerEffect, type OwnerName } from "./driver.ts";
import type { PeerLink } from "./local-link.ts";
import { ProducerSelection, type ProducerSelectionEffect } from "./producer-selection.ts";

/** One attempt to link to a producer, from the dial until the link ends. */
export interface Dial {
  readonly id: PeerId;
  /** Aborted when this side ends the attempt. */
  readonly controller: AbortController;
  /** Undefined while the dial is in flight. */
  link: PeerLink | undefined;
}

/** Why a link ended or a dial failed. */
export type DialClose = Pick<LinkClose, "code" | "by">;

export interface DialingSideOptions<OwnDial extends Dial> {
  readonly context: MatchingContext;
  readonly scope: Scope;
  readonly whose: OwnerName;
  readonly require: AdmissionRule;
  /** Default: all producers that match. */
  readonly maxProducers?: number | undefined;
  /** Higher is better. */
  readonly prefer?: ((peer: Peer) => number) | undefined;
  /** Whether the rule is applied again to a peer whose link has ended, even if the peer is still announced. */
  readonly rechecksOnClose: boolean;
  /** Whether a peer, or this node, announces the stream or service. */
  readonly isAnnounced: (id: PeerId) => boolean;
  /** Whether the owner still has a link to this peer that it took over with `detach`. */
  readonly hasDetached?: (id: PeerId) => boolean;
  /** Starts to measure the round trips to the producers. The returned function stops it. */
  readonly measure: () => () => void;
  /** Adds the owner's state to a new dial. */
  readonly extend: (dial: Dial) => OwnDial;
  readonly connect: (id: PeerId, signal: AbortSignal) => Promise<PeerLink>;
  /** Must start the link, and pass its close to `onClosed`. */
  readonly onLink: (dial: OwnDial, link: PeerLink) => void;
  /** Called once for each dial, unless it was detached. `close` is undefined if this side ended it. */
  readonly onEnded: (dial: OwnDial, close: DialClose | undefined) => void;
  /**
   * Called when the links or their peers may have changed. `id` is the peer that was checked again, if there is one.
   */
  readonly onChange: (id: PeerId | undefined) => void;
}

/**
 * The dialing side: a stream's consumer or a service's client. It feeds the catalog to `ProducerSelection`, and keeps
 * at most one dial or link for each peer that is selected. Its owner reads and writes the frames.
 */
export class DialingSide<OwnDial extends Dial> {
  readonly #options: DialingSideOptions<OwnDial>;
  readonly #selection: ProducerSelection;
  readonly #driver: MatchingDriver<ProducerSelectionEffect>;
  readonly #dials = new Map<PeerId, OwnDial>();
  #unsubscribe: readonly (() => void)[] = [];

  constructor(options: DialingSideOptions<OwnDial>) {
    const { context, scope, whose, require, maxProducers, prefer } = options;
    const validators = [...asList(require.ticket)];
    this.#options = options;
    this.#selection = new ProducerSelection({
      rule: require,
      needsTickets: validators.length > 0,
      maxProducers,
      prefer,
      random: () => context.env.random.uint32() / 2 ** 32,
    });
    this.#driver = new MatchingDriver({
      ...{ context, scope, whose, validators },
      core: this.#selection,
      perform: (effect) => this.#performEffect(effect),
    });
  }

  /**
   * Starts to dial, and to follow the catalog.
   *
   * @param announced - the other peers that announce the stream or service now
   */
  start(announced: readonly PeerEntry[]): void {
    const { context, require, measure, onChange } = this.#options;
    const { directory } = context;
    this.#unsubscribe = [
      directory.onChange(({ entry }) => this.refresh(entry.id)),
      directory.onReevaluate(() => {
        this.#selection.reevaluate(this.nowMs);
        this.#driver.settle();
        onChange(undefined);
      }),
      directory.onSelfChange(() => {
        this.#selection.onSelfChanged(this.nowMs);
        this.refresh(directory.selfId);
      }),
      ...(require.maxRttMs === undefined ? [] : [measure()]),
    ];
    for (const { id } of announced) this.#refreshCandidate(id);
    this.#refreshCandidate(directory.selfId);
    this.#driver.settle();
  }

  /** Stops dialing and following the catalog. The links stay open until `disconnectAll`. */
  stop(): void {
    this.#driver.end();
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
  }

  /** Ends all dials and links. Returns one promise for each, which resolves when it is closed. */
  disconnectAll(reason: string): readonly Promise<void>[] {
    return [...this.#dials.keys()].map((id) => this.#disconnect(id, CLOSE.success, reason));
  }

  get nowMs(): number {
    return this.#driver.nowMs;
  }

  get dials(): ReadonlyMap<PeerId, OwnDial> {
    return this.#dials;
  }

  /** The producers that will probably be connected soon. */
  get pending(): readonly PeerId[] {
    return this.#selection.pending;
  }

  /** False once the dial has ended or was detached. Its link may still deliver frames then. */
  isCurrent(dial: OwnDial): boolean {
    return this.#dials.get(dial.id) === dial;
  }

  /** Makes a dial the last of `dials`, for an owner that serves them in turns. */
  moveToEnd(dial: OwnDial): void {
    this.#dials.delete(dial.id);
    this.#dials.set(dial.id, dial);
  }

  /** The newest known entry of a producer, even if it has left the catalog while its link lives. */
  peer(id: PeerId): Peer | undefined {
    return this.#options.context.directory.peer(id) ?? this.#selection.peer(id);
  }

  /** Every known producer, with or without a link. */
  inspect(): ReturnType<ProducerSelection["inspect"]> {
    return this.#selection.inspect();
  }

  /** Checks a peer again, by its newest entry. */
  refresh(id: PeerId): void {
    this.#refreshCandidate(id);
    this.#driver.settle();
    this.#options.onChange(id);
  }

  /** Call it when the producer has admitted this side. */
  onAccepted(id: PeerId): void {
    this.#selection.onAccepted(id, this.nowMs);
    this.#driver.settle();
  }

  /** Call it when the link of a dial has closed. */
  onClosed(dial: OwnDial, close: DialClose): void {
    if (!this.isCurrent(dial)) return;
    const { rechecksOnClose, isAnnounced, onEnded, onChange } = this.#options;
    const { id } = dial;
    this.#dials.delete(id);
    onEnded(dial, close);
    this.#selection.onClosed(id, close, this.nowMs);
    if (rechecksOnClose || !isAnnounced(id)) return this.refresh(id);
    this.#driver.settle();
    onChange(undefined);
  }

  /** Leaves an open link to the owner, and treats it as closed with this code, so that the peer can be dialed again. */
  detach(id: PeerId, code: number): void {
    this.#dials.delete(id);
    this.#selection.onClosed(id, { code }, this.nowMs);
    this.refresh(id);
  }

  #refreshCandidate(id: PeerId): void {
    const { context, isAnnounced, hasDetached } = this.#options;
    const candidate = candidateOf(context.directory, id);
    // A closing producer withdraws its announcement before it has sent its last values or replies, so it counts until
    // its link ends.
    const isProducer = this.#dials.has(id) || hasDetached?.(id) === true || isAnnounced(id);
    if (!isProducer) this.#selection.onGone(id, this.nowMs);
    else if (candidate === undefined) this.#selection.onLost(id, this.nowMs);
    else this.#selection.onPeer(candidate, this.nowMs);
  }

  #performEffect(effect: OwnerEffect<ProducerSelectionEffect>): void {
    if (effect.type === "disconnect") {
      void this.#disconnect(effect.id, effect.code, effect.reason);
      this.#options.onChange(undefined);
    } else if (effect.type === "introduce") this.#options.context.directory.introduce(effect.id);
    else this.#dialPeer(effect.id);
  }

  #dialPeer(id: PeerId): void {
    const { scope, extend, connect, onLink } = this.#options;
    const dial = extend({ id, controller: new AbortController(), link: undefined });
    const adopt = (link: PeerLink): void => {
      dial.link = link;
      onLink(dial, link);
      if (!this.isCurrent(dial)) void link.close(CLOSE.cancelled, "no longer needed");
    };
    this.#dials.set(id, dial);
    scope.spawn(() =>
      connect(id, dial.controller.signal).then(adopt, (cause: unknown) => this.onClosed(dial, closeOfDial(cause))),
    );
  }

  /** Ends a link or a dial from this side. */
  #disconnect(id: PeerId, code: number, reason: string): Promise<void> {
    const dial = this.#dials.get(id);
    if (dial === undefined) return Promise.resolve();
    this.#dials.delete(id);
    this.#options.onEnded(dial, undefined);
    dial.controller.abort(mosaikError("closed", reason));
    return dial.link?.close(code, reason) ?? Promise.resolve();
  }
}

/** The close code that stands for a failed dial. */
function closeOfDial(cause: unknown): DialClose {
  return cause instanceof LinkRefused ? cause.close : { code: CLOSE.unexpectedClose, by: "none" };
}
