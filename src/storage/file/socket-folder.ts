import { closeSync, openSync, realpathSync } from "node:fs";

/** The kernel silently truncates longer paths (at 108 bytes on Linux, 104 elsewhere). */
const SOCKET_PATH_BYTES_MAX = 100;
/** The longest name of a socket, with the slash before it. */
const NAME_BYTES_MAX = 20;

export interface SocketFolder {
  /** Valid until `close`, and only in this process. */
  readonly path: string;
  /** Idempotent. */
  close(): void;
}

/** A path to the directory that is short enough for a socket. @throws errors of the file system; RangeError */
export function socketFolder(directory: string): SocketFolder {
  const path = realpathSync(directory);
  if (Buffer.byteLength(path) + NAME_BYTES_MAX <= SOCKET_PATH_BYTES_MAX) return { path, close: () => {} };
  if (process.platform !== "linux") throw new RangeError(`the path is too long for a Unix socket: ${path}`);
  const descriptor = openSync(path, "r");
  let isOpen = true;
  return {
    path: `/proc/self/fd/${descriptor}`,
    close: () => {
      if (isOpen) closeSync(descriptor);
      isOpen = false;
    },
  };
}
