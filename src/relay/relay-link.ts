import { orAborted } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { type Circuit, type ConnectedRelay, DialError, RelayFull, type Transport } from "../transport/index.ts";
import type { Link, LinkClose } from "../wire/index.ts";
import { decodeMessage, type RelayMessage, send } from "./messages.ts";

type Answer = RelayMessage & { readonly type: "grant" | "deny" };

/** This node's link to one relay. It asks for circuits, and accepts those that others asked for. */
export class RelayLink implements ConnectedRelay {
  readonly link: Link;
  readonly #transport: Pick<Transport, "acceptCircuit">;
  readonly #requests = new Map<number, (answer: Answer) => void>();
  #nextNumber = 0;

  /**
   * @param link - dialed in this event-loop tick, and not started yet
   * @param onClose - called sooner than `link.closed` resolves, which waits for the relay to end its side
   */
  constructor(link: Link, transport: Pick<Transport, "acceptCircuit">, onClose: (close: LinkClose) => void) {
    this.link = link;
    this.#transport = transport;
    link.start({
      onFrame: (kind, payload) => this.#onMessage(decodeMessage(kind, payload)),
      onClose: (close) => {
        for (const [number, settle] of this.#requests)
          settle({ type: "deny", number, reason: "the relay link closed", isFull: false });
        onClose(close);
      },
    });
  }

  /** @param signal - must have a deadline @throws DialError; the reason of `signal` */
  async request(target: PeerId, signal: AbortSignal, isEssential: boolean): Promise<Circuit> {
    if (!this.link.isOpen) throw new DialError("unreachable", "the relay link closed");
    const number = this.#nextNumber++;
    const answered = new Promise<Answer>((resolve) => this.#requests.set(number, resolve));
    send(this.link, { type: "request", number, target, isEssential });
    const answer = await orAborted(answered, signal).finally(() => this.#requests.delete(number));
    if (answer.type === "deny")
      throw answer.isFull ? new RelayFull(answer.reason) : new DialError("unreachable", answer.reason);
    return this.#circuitForToken(answer.token);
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
    if (message?.type === "incoming") this.#transport.acceptCircuit(message.from, this.#circuitForToken(message.token));
    else if (message?.type === "grant" || message?.type === "deny") this.#requests.get(message.number)?.(message);
  }

  #circuitForToken(token: Uint8Array): Circuit {
    return { relay: this.link.remoteId, address: this.link.remoteAddress, token };
  }
}
