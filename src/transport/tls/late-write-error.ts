import type { Socket } from "node:net";

type Callback = (error?: Error | null) => void;

/**
 * Delays a failed write until the socket has been read to its end.
 *
 * Node destroys a socket when a write fails, and discards the bytes that have arrived but were not read. For a process
 * that was blocked while its peer shut down, those are the last replies and the reason for the close.
 */
export class LateWriteError {
  #report: (() => void) | undefined;

  /** @param isReading - whether the socket is being read, so that its end will be reached */
  constructor(socket: Socket, isReading: () => boolean) {
    const write = socket._write;
    let callback: Callback;
    const onWritten = (error?: NodeJS.ErrnoException | null): void => {
      const isReset = error?.code === "EPIPE" || error?.code === "ECONNRESET" || error?.code === "ECONNABORTED";
      if (isReset && socket.readable && isReading()) this.#report = () => callback(error);
      else callback(error);
    };
    // A stream has one write in progress at a time.
    socket._write = (chunk, encoding, done) => {
      callback = done;
      write.call(socket, chunk, encoding, onWritten);
    };
    socket.once("end", () => this.report());
  }

  /** Fails the write now, if one has failed. Call it when reading stops. */
  report(): void {
    const report = this.#report;
    this.#report = undefined;
    report?.();
  }
}
