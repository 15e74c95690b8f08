import { LIMITS, type Scope, type Timer } from "../../env/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import { LinkRefused } from "../../transport/index.ts";
import { CLOSE, DecodeError, type Link, type LinkClose, type LinkHandlers } from "../../wire/index.ts";
import { decodeEntry, isKnownForm, peekEntry } from "../catalog/index.ts";
import { decodeNews, decodeTickets, FEATURE, FRAME } from "../gossip/index.ts";
import { bareCredentials, type Credentials, isThenable, type Standing } from "./verdict.ts";

/** Frames that may come before a peer's own entry. A peer that does not wait for us sends a digest first. */
const EARLY = { framesMax: 8, bytesMax: 64 * 1024 };
/** How long a rejected peer gets to read the reason. */
const FAREWELL_MS = 500;

export interface EntranceInit {
  readonly scope: Scope;
  readonly network: UniqueId;
  readonly decide: (shown: Credentials, withinMs: number) => Standing | Promise<Standing>;
  /** Validates tickets that arrived without an entry. Admission only lets the exchange continue. */
  readonly decideBare: (shown: Credentials, withinMs: number) => Standing | Promise<Standing>;
  /** Called when the peer's bare tickets are accepted. This node then reveals more about itself. */
  readonly onBareAccepted: (link: Link) => void;
  /** Called before a peer is rejected. */
  readonly onRefused: (link: Link, reason: string) => void;
}

/** A link whose peer is not admitted yet, or has not admitted us yet. */
interface Entrant {
  readonly link: Link;
  /** Copies of the frames received so far. */
  readonly frames: { readonly kind: number; readonly payload: Uint8Array }[];
  /** Rejects an unresponsive peer. Restarts with each check. */
  timer: Timer;
  hasShownTickets: boolean;
  readonly onPassed: () => void;
  readonly onFailed: (close: LinkClose) => void;
  /** Receives all further events, once the link has passed. */
  handlers: LinkHandlers | undefined;
  /** Set if the link closed after it passed but before it had handlers. */
  earlyClose: LinkClose | undefined;
}

/**
 * Holds a new discovery link until its peer has sent its entry and the rule has admitted it. Until then the peer is not
 * a neighbour. Afterwards, the buffered frames are delivered as if they had just arrived.
 */
export class Entrance {
  readonly #init: EntranceInit;
  /** The oldest comes first. */
  readonly #waiting = new Set<Entrant>();
  readonly #passed = new WeakMap<Link, Entrant>();

  constructor(init: EntranceInit) {
    this.#init = init;
  }

  /**
   * Holds a link; call it in the tick in which the link came up. Resolves when the link has passed, and the caller must then `start` it in the same tick.
   *
   * @throws LinkRefused
   */
  hold(link: Link): Promise<void> {
    return new Promise((onPassed, reject) => {
      const onFailed = (close: LinkClose): void => reject(new LinkRefused(close));
      const entrant: Entrant = {
        link,
        frames: [],
        timer: this.#patienceWith(link),
        hasShownTickets: false,
        onPassed,
        onFailed,
        handlers: undefined,
        earlyClose: undefined,
      };
      link.start({
        onFrame: (kind, payload) =>
          entrant.handlers ? entrant.handlers.onFrame(kind, payload) : this.#onFrame(entrant, kind, payload),
        onDrain: () => entrant.handlers?.onDrain?.(),
        onClose: (close) => (entrant.handlers ? entrant.handlers.onClose(close) : this.#onClose(entrant, close)),
      });
      // Idle unauthenticated peers must not lock members out, so the oldest incoming link is dropped.
      const oldest =
        this.#waiting.size < LIMITS.entrantsMax
          ? undefined
          : [...this.#waiting].find((one) => !one.link.isInitiator && one.link.isOpen);
      if (oldest !== undefined) sendAway(oldest.link, "undecided");
      this.#waiting.add(entrant);
    });
  }

  /** Starts a link, held or not. Returns a function that delivers the buffered frames; call it once the link is a neighbour. */
  start(link: Link, handlers: LinkHandlers): () => void {
    const entrant = this.#passed.get(link);
    if (entrant === undefined) {
      link.start(handlers);
      return () => {};
    }
    entrant.handlers = handlers;
    return () => {
      if (entrant.earlyClose !== undefined) return handlers.onClose(entrant.earlyClose);
      link.resume();
      try {
        for (const { kind, payload } of entrant.frames.splice(0)) if (link.isOpen) handlers.onFrame(kind, payload);
      } catch (cause) {
        if (!(cause instanceof DecodeError)) throw cause;
        void link.close(cause.closeCode, cause.message);
      }
    };
  }

  close(): void {
    for (const { link } of this.#waiting) sendAway(link, "undecided");
  }

  /** @throws DecodeError */
  #onFrame(entrant: Entrant, kind: number, payload: Uint8Array): void {
    const { link, frames } = entrant;
    if (kind === FRAME.tickets) return this.#onTickets(entrant, payload);
    const shown = kind === FRAME.news ? this.#ownEntryIn(link, payload) : undefined;
    frames.push({ kind, payload: Uint8Array.from(payload) });
    if (shown === undefined) {
      const bytes = frames.reduce((sum, frame) => sum + frame.payload.length, 0);
      if (frames.length > EARLY.framesMax || bytes > EARLY.bytesMax)
        throw new DecodeError("the peer sent too much data before its own entry");
      return;
    }
    this.#judge(entrant, this.#init.decide, shown, () => this.#pass(entrant));
  }

  /** @throws DecodeError */
  #onTickets(entrant: Entrant, payload: Uint8Array): void {
    const { link } = entrant;
    if (entrant.hasShownTickets) throw new DecodeError("the peer sent its tickets twice");
    entrant.hasShownTickets = true;
    this.#judge(entrant, this.#init.decideBare, bareCredentials(link.remoteId, decodeTickets(payload)), () => {
      this.#init.onBareAccepted(link);
      link.resume();
    });
  }

  /** TLS has proved that the entry comes from its peer, so only the catalog verifies the signature, after admission. @throws DecodeError */
  #ownEntryIn({ remoteId }: Link, payload: Uint8Array): Credentials | undefined {
    const { network } = this.#init;
    for (const news of decodeNews(payload, network)) {
      if (news.type !== "entry" || !isKnownForm(news.bytes) || peekEntry(news.bytes).id !== remoteId) continue;
      return decodeEntry(news.bytes, network);
    }
    return undefined;
  }

  /** Pauses the link, and rejects its peer unless it is admitted. */
  #judge(entrant: Entrant, decide: EntranceInit["decide"], shown: Credentials, onAdmitted: () => void): void {
    const { link } = entrant;
    const onVerdict = (standing: Standing): void => {
      if (standing.type === "refused") this.#init.onRefused(link, standing.reason);
      if (standing.type === "admitted") onAdmitted();
      else sendAway(link, standing.type);
    };
    link.pause();
    entrant.timer.cancel();
    entrant.timer = this.#patienceWith(link);
    const standing = decide(shown, knowsAdmission(link.features) ? LIMITS.entranceJudgeMsMax : LIMITS.judgeMsMax);
    if (isThenable(standing)) this.#init.scope.spawn(async () => onVerdict(await standing));
    else onVerdict(standing);
  }

  #patienceWith(link: Link): Timer {
    return this.#init.scope.after(LIMITS.handshakeTimeoutMs, () => sendAway(link, "undecided"));
  }

  #pass(entrant: Entrant): void {
    const { link } = entrant;
    if (!link.isOpen || !this.#waiting.delete(entrant)) return;
    entrant.timer.cancel();
    this.#passed.set(link, entrant);
    entrant.onPassed();
  }

  #onClose(entrant: Entrant, close: LinkClose): void {
    entrant.timer.cancel();
    if (this.#waiting.delete(entrant)) entrant.onFailed(close);
    else entrant.earlyClose = close;
  }
}

/** How a discovery link is closed for a peer that is not admitted. The reason reveals nothing about the rule. */
export function refusalFor(features: number, type: "refused" | "undecided"): Pick<LinkClose, "code" | "reason"> {
  const reason = type === "refused" ? "this peer is not admitted" : "this peer is not admitted yet; try again later";
  // After any other code, a 0.1.0 peer redials immediately and never stops.
  if (!knowsAdmission(features)) return { code: CLOSE.overloaded, reason };
  return { code: type === "refused" ? CLOSE.notAdmitted : CLOSE.undecided, reason };
}

function knowsAdmission(features: number): boolean {
  return (features & FEATURE.admission) !== 0;
}

function sendAway(link: Link, type: "refused" | "undecided"): void {
  const { code, reason } = refusalFor(link.features, type);
  void link.close(code, reason, FAREWELL_MS);
}
