import { closeSync, mkdtempSync, openSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";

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

/**
 * A path to the directory that is short enough for a socket.
 *
 * @throws errors of the file system
 */
export function socketFolder(directory: string): SocketFolder {
  const path = realpathSync(directory);
  if (isShort(path)) return { path, close: () => {} };
  return process.platform === "linux" ? throughDescriptor(path) : throughLink(path);
}

function isShort(path: string): boolean {
  return Buffer.byteLength(path) + NAME_BYTES_MAX <= SOCKET_PATH_BYTES_MAX;
}

function throughDescriptor(path: string): SocketFolder {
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

/** Without `/proc`, a symbolic link shortens the path. Its folder is private, so other users cannot redirect it. */
function throughLink(path: string): SocketFolder {
  const folder = mkdtempSync(`${isShort(`${tmpdir()}/mosaik-XXXXXX/d`) ? tmpdir() : "/tmp"}/mosaik-`);
  const close = (): void => {
    try {
      // This removes the link, and does not follow it.
      rmSync(folder, { recursive: true, force: true });
    } catch {
      // A leftover link is harmless, and must not keep the directory locked.
    }
  };
  try {
    symlinkSync(path, `${folder}/d`);
  } catch (cause) {
    close();
    throw cause;
  }
  return { path: `${folder}/d`, close };
}
