import type { Socket } from "node:net";
import { platform, versions } from "node:process";
import { isNodeRuntime } from "../../env/index.ts";

/** The private part of Node's socket. */
interface Handle {
  onread: () => void;
  useUserBuffer?(buffer: Uint8Array): void;
  readStart(): void;
  readStop(): void;
}

const NO_SPACE = new Uint8Array(0);
const TESTED_NODE_MAX = 26;

/**
 * If the private part behaved differently, no connection could be accepted, so it is used only where it was tested. Bun
 * and Deno imitate Node's fields, but not necessarily their effect.
 */
export function canAwaitUnread(): boolean {
  return isNodeRuntime() && platform === "linux" && Number.parseInt(versions.node, 10) <= TESTED_NODE_MAX;
}

/**
 * Waits until a paused socket has bytes or has ended, and leaves the bytes in the operating system. Afterwards, only a
 * `TLSSocket` can read from it.
 *
 * Node sizes the input buffer of a TLS socket once, by the first bytes that it gets, and reads at most 32 times per
 * event-loop tick. If it is handed a hello that was already read, it reads 272 KiB per tick from then on, instead of
 * 2 MiB. That is too little for a process that runs long tasks. Node cannot peek, but a read into an empty buffer
 * fails as soon as there is input, and consumes none.
 *
 * @returns false, without any effect, if the runtime cannot do this
 */
export function awaitUnread(tcp: Socket, onReadable: () => void): boolean {
  const handle: Handle | null = Reflect.get(tcp, "_handle");
  if (!canAwaitUnread() || handle?.useUserBuffer === undefined) return false;
  const { onread } = handle;
  handle.useUserBuffer(NO_SPACE);
  handle.onread = () => {
    handle.readStop();
    handle.onread = onread;
    onReadable();
  };
  handle.readStart();
  return true;
}
