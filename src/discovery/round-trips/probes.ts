import { type Clock, LIMITS, type Scope, type Timer, whenAborted } from "../../env/index.ts";
import type { Endpoint } from "../../transport/index.ts";
import { ByteReader, ByteWriter, CLOSE, DecodeError, type Link } from "../../wire/index.ts";

/**
 * The probe protocol: a few sequential pings. They use a dedicated link, so that other traffic to the peer does not
 * delay them. Unknown frame kinds are ignored, because a newer peer may send more.
 */
export const PROBE_PROTOCOL = "mosaik/probe/1";
export const PROBE_FRAME = { ping: 16, pong: 17 } as const;

/** The number of pings. The shortest round trip counts, because other work in the two processes only delays a ping. */
const PINGS = 3;
/** An accepted link is closed after this time without a ping. */
const IDLE_MS = 5_000;
const NOTHING = new Uint8Array(0);

/** @param number - the number of the ping. The pong repeats it. */
export function encodePing(number: number): Uint8Array {
  return new ByteWriter(1).u8(number).finish();
}

/** @throws DecodeError */
export function decodePing(payload: Uint8Array): number {
  const reader = new ByteReader(payload);
  const number = reader.u8();
  reader.end();
  return number;
}

/** Thrown if a link closes before it is measured. */
export class ProbeEnded extends Error {
  override readonly name = "ProbeEnded";
}

/**
 * Measures the round trip over a new link, and closes the link. Must be called in the tick in which the link came up.
 *
 * @param signal - its abort destroys the link
 * @returns the shortest round trip, in ms with fractions
 * @throws ProbeEnded
 */
export function measureLink(link: Link, clock: Clock, signal: AbortSignal): Promise<number> {
  return new Promise((resolve, reject) => {
    let number = 0;
    let sentUs = 0;
    let bestUs = Number.POSITIVE_INFINITY;
    const ping = (): void => {
      number += 1;
      sentUs = clock.monotonicUs();
      link.send(PROBE_FRAME.ping, encodePing(number));
    };
    const endListening = whenAborted(signal, () => link.destroy());
    link.start({
      onFrame: (kind, payload) => {
        if (kind !== PROBE_FRAME.pong) return;
        if (decodePing(payload) !== number) throw new DecodeError("reply to a ping that was never sent");
        bestUs = Math.min(bestUs, clock.monotonicUs() - sentUs);
        if (number < PINGS) return ping();
        resolve(bestUs / 1_000);
        void link.close(CLOSE.success, "measured");
      },
      onClose: ({ code, reason }) => {
        endListening();
        reject(new ProbeEnded(`the link closed before the probe finished: ${code} ${reason}`));
      },
    });
    if (signal.aborted) link.destroy();
    else ping();
  });
}

/**
 * Answers the probes of other nodes, on at most `LIMITS.probeLinksMax` links at a time, with at most
 * `LIMITS.probePingsMax` pings on each.
 */
export class ProbeServer {
  readonly #scope: Scope;
  readonly #links = new Set<Link>();
  #pings = 0;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  /** The number of open links. */
  get size(): number {
    return this.#links.size;
  }

  /** The number of pings that were answered so far. */
  get pings(): number {
    return this.#pings;
  }

  /** Registers the protocol. Must be called before the endpoint listens. */
  offer(endpoint: Endpoint): void {
    endpoint.handle(PROBE_PROTOCOL, {
      frameBytesMax: 64,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      accept: () => {
        if (this.#scope.isClosed) return { refuse: CLOSE.gracefulShutdown, reason: "this peer is leaving the network" };
        if (this.#isFull) return { refuse: CLOSE.overloaded, reason: "too many probes" };
        return { payload: NOTHING };
      },
      onLink: (link) => this.#answerPings(link),
    });
  }

  get #isFull(): boolean {
    return this.#links.size >= LIMITS.probeLinksMax;
  }

  #answerPings(link: Link): void {
    // Several links may have been accepted while there was room for one.
    const isWelcome = !this.#isFull && !this.#scope.isClosed;
    let pings = 0;
    let idle: Timer | undefined;
    const wait = (): void => {
      idle?.cancel();
      idle = this.#scope.after(IDLE_MS, () => void link.close(CLOSE.success, "idle timeout"));
    };
    link.start({
      onFrame: (kind, payload) => {
        if (kind !== PROBE_FRAME.ping) return;
        const number = decodePing(payload);
        pings += 1;
        if (pings > LIMITS.probePingsMax) throw new DecodeError("too many pings in one probe");
        this.#pings += 1;
        link.send(PROBE_FRAME.pong, encodePing(number));
        wait();
      },
      onClose: () => {
        idle?.cancel();
        this.#links.delete(link);
      },
    });
    if (isWelcome) {
      this.#links.add(link);
      wait();
    } else void link.close(CLOSE.overloaded, "too many probes");
  }
}
