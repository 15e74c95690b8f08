// The handshake that turns a byte stream into a link: both sides exchange hellos and check the network, version and
// secret.
import { type Env, LIMITS, type Timer, VERSION, whenAborted } from "../env/index.ts";
import { DecodeError } from "./byte-reader.ts";
import type { ByteStream } from "./byte-stream.ts";
import { type ChannelSink, FrameChannel } from "./channel.ts";
import { decodeHello, encodeHello, negotiateVersion } from "./control-frames.ts";
import { KIND } from "./frames.ts";
import { FramedLink } from "./link.ts";
import { CLOSE, type Hello, type HelloSections, type Link, type LinkClose, type ReceivedHello } from "./types.ts";

/**
 * The handshake failed, which is an expected outcome between peers. `close` reports which side rejected it, and why.
 */
export class HandshakeError extends Error {
  override readonly name = "HandshakeError";
  readonly close: LinkClose;
  constructor(close: LinkClose) {
    super(`handshake failed: ${close.code} ${close.reason}`);
    this.close = close;
  }
}

/** Creates and verifies proofs of the network's secret. A proof is valid on only one connection (`exportKey`). */
export interface LinkProofs {
  /** Returns at most `LIMITS.helloProofBytesMax` bytes. Empty if the network has no secret. */
  prove(stream: ByteStream): Uint8Array;
  verify(stream: ByteStream, proof: Uint8Array): boolean;
  /** Receives what the peer sends with `Link.sendProofs`. If omitted, the hello asks the peer not to send any. */
  readonly onLater?: (stream: ByteStream, proofs: Uint8Array) => void;
}

export interface LinkOptions {
  readonly env: Env;
  readonly protocol: string;
  /** Longest payload of one frame, in both directions. */
  readonly frameBytesMax: number;
  /** Bytes that may wait for a slow peer before `send` returns false. Default: `LIMITS.linkHighWaterBytes`. */
  readonly highWaterBytes?: number | undefined;
  readonly hello: Pick<Hello, "versionMin" | "versionMax" | "network" | "features">;
  readonly proofs: LinkProofs;
  /** Reveals nothing to a peer without a valid proof, not even whether its network name was right. */
  readonly isDiscreet?: boolean;
  /**
   * Whether an unresponsive peer's process may still be alive. Asked each time `LinkHandlers.onUnresponsive` returns
   * true. Default: false.
   */
  readonly mayBeBlocked?: (link: Link, silentMs: number) => boolean;
  /** Aborts the handshake. Has no effect once the link exists. */
  readonly signal?: AbortSignal;
  /** Called when a handler throws anything other than `DecodeError`. The link is already destroyed. */
  readonly onBug: (cause: unknown) => void;
}

export interface InitiateLinkOptions extends LinkOptions {
  /** The payload of our hello. At most `HELLO_PAYLOAD_BYTES_MAX` bytes. */
  readonly payload: Uint8Array;
  /** The sections of our hello (`Hello.sections`). Default: none. */
  readonly sections?: HelloSections | undefined;
}

/** The acceptor's decision: the content of its hello, or the reason for rejecting the peer. */
export type AcceptDecision = HelloContent | Refusal;

interface HelloContent {
  readonly payload: Uint8Array;
  /** Sections of the hello (`Hello.sections`). Default: none. */
  readonly sections?: HelloSections | undefined;
}

interface Refusal {
  /** The close code: one of `CLOSE`, or a code of the protocol. */
  readonly refuse: number;
  readonly reason: string;
}

export interface AcceptLinkOptions extends LinkOptions {
  /** Called after network, version and proof were checked. May throw `DecodeError`. */
  readonly accept: (hello: ReceivedHello) => AcceptDecision;
}

/**
 * Sends a hello and waits for the acceptor's. The link is paused until `start`, which must be called in the same tick
 * in which the link is received.
 *
 * This function owns the stream, and closes it within `LIMITS.closeTimeoutMs` of a failure. Do not destroy the stream
 * before that, because the close frame with the reason may still be in flight.
 *
 * @throws HandshakeError; the reason of `signal`
 */
export function initiateLink(stream: ByteStream, options: InitiateLinkOptions): Promise<Link> {
  return begin(stream, options, (handshake) => {
    handshake.sendHello(options);
    return (hello, version) => handshake.complete(hello, version, true);
  });
}

/**
 * Waits for the initiator's hello, checks the network, version and proof in that order, then calls `accept`. Replies
 * with a hello if everything passes, and otherwise with a close frame that carries the code.
 *
 * @throws HandshakeError; the reason of `signal`
 */
export function acceptLink(stream: ByteStream, options: AcceptLinkOptions): Promise<Link> {
  return begin(stream, options, (handshake) => (hello, version) => {
    const decision = options.accept(hello);
    if ("refuse" in decision) {
      handshake.refuse(decision.refuse, decision.reason);
    } else {
      handshake.sendHello(decision);
      handshake.complete(hello, version, false);
    }
  });
}

type OnHello = (hello: ReceivedHello, version: number) => void;

function begin(stream: ByteStream, options: LinkOptions, role: (handshake: Handshake) => OnHello): Promise<Link> {
  if (options.signal?.aborted) {
    stream.destroy();
    return Promise.reject(options.signal.reason);
  }
  return new Promise((resolve, reject) => {
    const handshake = new Handshake(stream, options, resolve, reject);
    handshake.begin(role);
  });
}

/** The bit of `Hello.features` that announces support for proof frames. */
const LATER_PROOFS = 0x8000_0000;
/** The only reason that a node with `isDiscreet` reports. */
export const NAME_OR_SECRET = "the name of the network or the secret differs";
/**
 * The section of every hello that names the sender's release, in UTF-8, so that a later release can refuse one that is
 * too old.
 */
const RELEASE_SECTION = 0;
const RELEASE = new TextEncoder().encode(VERSION);

/** One handshake. It resolves its promise with a link that takes the channel over, or ends the channel and rejects. */
class Handshake implements ChannelSink {
  readonly #options: LinkOptions;
  readonly #channel: FrameChannel;
  readonly #resolve: (link: Link) => void;
  readonly #reject: (reason: unknown) => void;
  readonly #timer: Timer;
  readonly #endListening: () => void;
  #onHello: OnHello = () => {};

  constructor(
    stream: ByteStream,
    options: LinkOptions,
    resolve: (link: Link) => void,
    reject: (reason: unknown) => void,
  ) {
    this.#options = options;
    this.#resolve = resolve;
    this.#reject = reject;
    // No frame of the protocol may arrive before the hellos, not even an empty one.
    this.#channel = new FrameChannel({
      env: options.env,
      stream,
      payloadBytesMax: 0,
      sink: this,
      onBug: options.onBug,
    });
    this.#timer = options.env.after(LIMITS.handshakeTimeoutMs, () =>
      this.#channel.close(CLOSE.handshakeTimeout, "timed out waiting for a hello"),
    );
    this.#endListening = whenAborted(options.signal, (reason) => {
      this.#stopTimerAndListener();
      this.#reject(reason);
      this.#channel.destroy({ code: CLOSE.cancelled, reason: "the dial was aborted", by: "us" });
    });
  }

  begin(role: (handshake: Handshake) => OnHello): void {
    this.#channel.guard(() => {
      this.#onHello = role(this);
    });
  }

  sendHello({ payload, sections: ofProtocol }: HelloContent): void {
    const sections = new Map(ofProtocol).set(RELEASE_SECTION, RELEASE);
    const proof = this.#options.proofs.prove(this.#channel.stream);
    const { hello, proofs } = this.#options;
    const features = (hello.features | (proofs.onLater === undefined ? 0 : LATER_PROOFS)) >>> 0;
    this.#channel.send(KIND.hello, encodeHello({ ...hello, features, proof, payload, sections }));
    // Flush now, so the peer learns which node it reached even if this side destroys the link later in this tick.
    this.#channel.flush();
  }

  refuse(code: number, reason: string): void {
    this.#channel.close(code, reason);
  }

  complete(hello: ReceivedHello, version: number, isInitiator: boolean): void {
    this.#stopTimerAndListener();
    const { onLater } = this.#options.proofs;
    const hasLaterProofs = onLater !== undefined && (hello.features & LATER_PROOFS) !== 0;
    const { stream } = this.#channel;
    const link = new FramedLink(this.#channel, {
      protocol: this.#options.protocol,
      isInitiator,
      version,
      features: (hello.features & this.#options.hello.features) >>> 0,
      onProofs: hasLaterProofs ? (proofs) => onLater(stream, proofs) : undefined,
      mayBeBlocked: this.#options.mayBeBlocked,
      remotePayload: hello.payload,
      remoteSections: hello.sections,
      frameBytesMax: this.#options.frameBytesMax,
      highWaterBytes: this.#options.highWaterBytes ?? LIMITS.linkHighWaterBytes,
    });
    this.#resolve(link);
  }

  onFrame(kind: number, payload: Uint8Array): void {
    if (kind !== KIND.hello) throw new DecodeError("received a frame before the hello");
    const hello = decodeHello(payload);
    const verdict = this.#validateHello(hello);
    if ("refuse" in verdict) this.refuse(verdict.refuse, verdict.reason);
    else this.#onHello(hello, verdict.version);
  }

  onDrain(): void {}

  onClose(close: LinkClose): void {
    this.#stopTimerAndListener();
    this.#reject(new HandshakeError(close));
  }

  #validateHello(hello: Hello): { readonly version: number } | Refusal {
    const { hello: ours, proofs, isDiscreet } = this.#options;
    const isProved = proofs.verify(this.#channel.stream, hello.proof);
    if (isDiscreet === true && (!isProved || hello.network !== ours.network)) {
      return { refuse: CLOSE.invalidProof, reason: NAME_OR_SECRET };
    }
    if (hello.network !== ours.network)
      return {
        refuse: CLOSE.differentNetwork,
        reason: "different network: the names passed to `Network.create` differ",
      };

    const version = negotiateVersion(ours, hello);
    if (version === undefined) {
      const reason = `only protocol versions ${ours.versionMin} to ${ours.versionMax} are supported`;
      return { refuse: CLOSE.versionMismatch, reason };
    }
    if (!isProved) {
      return { refuse: CLOSE.invalidProof, reason: "authentication failed: both nodes need the same `secret`" };
    }
    return { version };
  }

  #stopTimerAndListener(): void {
    this.#timer.cancel();
    this.#endListening();
  }
}
