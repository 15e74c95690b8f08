import type { Socket } from "node:net";
import { type Leg, TOKEN_BYTES } from "../relay-splices.ts";
import type { OpenSockets } from "./open-sockets.ts";

/**
 * A TCP socket at the relay that has sent a token. What follows the token stays in the socket until it is joined or
 * taken.
 */
export class TcpLeg implements Leg {
  readonly tcp: Socket;
  readonly destroy: () => void;

  constructor(tcp: Socket, sockets: OpenSockets) {
    this.tcp = tcp;
    this.destroy = () => sockets.destroy(tcp);
    // A side that ends before it is joined can never finish its handshake.
    tcp.once("end", this.destroy);
  }

  get bytesRead(): number {
    return this.tcp.bytesRead;
  }

  onceClosed(listener: () => void): void {
    this.tcp.once("close", listener);
  }
}

/** Reads a token, which may arrive in pieces, and nothing more. It is too short if the socket ends early. */
export function readToken(tcp: Socket, onToken: (token: Uint8Array) => void): void {
  const read = (): void => {
    const token: Uint8Array | null = tcp.read(TOKEN_BYTES);
    if (token === null) return;
    tcp.off("readable", read);
    onToken(token);
  };
  tcp.on("readable", read);
  read();
}

/** Copies between two legs in both directions, with backpressure and half-close. */
export function joinLegs(one: TcpLeg, other: TcpLeg): void {
  copy(one, other.tcp);
  copy(other, one.tcp);
}

/** One direction holds at most two reads of 64 KiB, plus Node's high-water mark for each socket. */
function copy({ tcp: from, destroy }: TcpLeg, to: Socket): void {
  from.off("end", destroy);
  from.on("data", (bytes: Uint8Array) => {
    // `write` returns false for any large chunk, even if the kernel took all of it. `pipe` would pause each time.
    if (!to.write(bytes) && to.writableLength > 0) from.pause();
  });
  to.on("drain", () => from.resume());
  from.once("end", () => to.end());
  from.once("close", () => {
    // After a graceful close, the other socket closes by itself when it has sent the rest.
    if (!from.readableEnded || !from.writableFinished) to.destroy();
  });
  from.resume();
}
