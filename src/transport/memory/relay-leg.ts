import type { PeerId } from "../../identity/index.ts";
import type { Leg } from "../relay-splices.ts";
import type { MemoryConnection } from "./connection.ts";
import type { PipeSignal } from "./pipe.ts";

/**
 * The relay's end of a connection that has sent a token. Everything that it forwards is an event of the relay's node.
 */
export class MemoryLeg implements Leg {
  readonly end: MemoryConnection;
  bytesRead = 0;
  /** The dialer's hello, if it arrived before the other leg. */
  #early: PipeSignal | undefined;
  #forward: ((signal: PipeSignal) => void) | undefined;
  #onClosed = (): void => {};

  constructor(end: MemoryConnection) {
    this.end = end;
  }

  destroy(): void {
    this.end.destroy();
  }

  onceClosed(listener: () => void): void {
    this.#onClosed = listener;
  }

  onGone(): void {
    this.#onClosed();
  }

  /** Receives a signal of the handshake between the circuit's two ends. */
  onSignal(signal: PipeSignal): void {
    if (this.#forward !== undefined) this.#forward(signal);
    else if (signal.type === "reset") this.destroy();
    else this.#early = signal;
  }

  /** Passes the handshake's signals to `forward`, starting with the one that has already arrived. */
  forwardSignals(forward: (signal: PipeSignal) => void): void {
    this.#forward = forward;
    if (this.#early !== undefined) forward(this.#early);
  }
}

/** Copies signals, bytes and ends between two legs, with backpressure. */
export function joinLegs(relay: PeerId, one: MemoryLeg, other: MemoryLeg): void {
  for (const [leg, { end: to }] of [
    [one, other],
    [other, one],
  ] as const) {
    const from = leg.end;
    if (from.isOver) {
      to.destroy();
      continue;
    }
    from.becomeOpen(relay);
    leg.forwardSignals((signal) => to.send(signal));
    from.start({
      onData: (bytes) => {
        leg.bytesRead += bytes.length;
        if (!to.write(bytes)) from.pause();
      },
      onDrain: () => to.resume(),
      onEnd: () => to.end(),
      onClose: (cause) => {
        if (cause !== undefined) to.destroy();
      },
    });
  }
}
