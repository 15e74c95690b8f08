import { orAborted } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import {
  type Circuit,
  type ConnectedRelay,
  DialError,
  type PunchEvents,
  RelayFull,
  type RelayPunching,
  type Transport,
} from "../transport/index.ts";
import type { Link, LinkClose } from "../wire/index.ts";
import { allowsPunching, decodeMessage, type RelayMessage, send } from "./messages.ts";

type Question = RelayMessage & { readonly type: "request" | "punch" };
type Answer = RelayMessage & { readonly type: "grant" | "deny" };

interface RelayLinkOptions {
  readonly transport: Pick<Transport, "acceptCircuit">;
  readonly punchEvents: PunchEvents;
}

/** This node's link to one relay. It asks for circuits, and accepts those that others asked for. */
export class RelayLink implements ConnectedRelay {
  readonly link: Link;
  readonly punching: RelayPunching | undefined;
  readonly #options: RelayLinkOptions;
  readonly #requests = new Map<number, (answer: Answer) => void>();
  #nextNumber = 0;

  /**
   * @param link - dialed in this event-loop tick, and not started yet
   * @param onClose - called sooner than `link.closed` resolves, which waits for the relay to end its side
   */
  constructor(link: Link, options: RelayLinkOptions, onClose: (close: LinkClose) => void) {
    this.link = link;
    this.#options = options;
    const punching: RelayPunching = {
      request: (target, signal) => this.#ask({ type: "punch", number: this.#nextNumber++, target }, signal),
      doubt: (peer) => send(link, { type: "doubt", peer }),
    };
    this.punching = allowsPunching(link) ? punching : undefined;
    link.start({
      onFrame: (kind, payload) => this.#onMessage(decodeMessage(kind, payload)),
      onClose: (close) => {
        for (const [number, settle] of this.#requests)
          settle({ type: "deny", number, reason: "the relay link closed", isFull: false });
        onClose(close);
      },
    });
  }

  /**
   * @param signal - must have a deadline
   * @throws DialError; the reason of `signal`
   */
  request(target: PeerId, signal: AbortSignal, isEssential: boolean): Promise<Circuit> {
    return this.#ask({ type: "request", number: this.#nextNumber++, target, isEssential }, signal);
  }

  async #ask(question: Question, signal: AbortSignal): Promise<Circuit> {
    if (!this.link.isOpen) throw new DialError("unreachable", "the relay link closed");
    const { number } = question;
    const answered = new Promise<Answer>((resolve) => this.#requests.set(number, resolve));
    send(this.link, question);
    const answer = await orAborted(answered, signal).finally(() => this.#requests.delete(number));
    if (answer.type === "deny")
      throw answer.isFull ? new RelayFull(answer.reason) : new DialError("unreachable", answer.reason);
    return this.#circuitForToken(answer.token, question.type === "punch");
  }

  /** Asks for a circuit to the relay itself, which every version denies immediately. */
  probe(): void {
    send(this.link, { type: "request", number: this.#nextNumber++, target: this.link.remoteId, isEssential: false });
  }

  /** Lets the relay close this link if no circuit depends on it. */
  release(): void {
    if (this.#requests.size === 0) send(this.link, { type: "release" });
  }

  #onMessage(message: RelayMessage | undefined): void {
    const { transport, punchEvents } = this.#options;
    if (message?.type === "incoming") transport.acceptCircuit(message.from, this.#circuitForToken(message.token));
    if (message?.type === "grant" || message?.type === "deny") this.#requests.get(message.number)?.(message);
    if (this.punching === undefined) return;
    if (message?.type === "incomingPunch")
      punchEvents.onPunch(message.from, this.#circuitForToken(message.token, true));
    if (message?.type === "doubt") punchEvents.onDoubt(message.peer);
  }

  #circuitForToken(token: Uint8Array, isPunch = false): Circuit {
    return { relay: this.link.remoteId, address: this.link.remoteAddress, token, isPunch };
  }
}
