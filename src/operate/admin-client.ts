import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { LIMITS, TIMER_MS_MAX, whenAborted } from "../env/index.ts";
import { socketFolder } from "../storage/index.ts";
import { DecodeError } from "../wire/index.ts";
import {
  AnswerReader,
  encodeRequest,
  OPERATOR_FOLDER,
  OPERATOR_SOCKET,
  OperatorError,
  type OperatorRequest,
} from "./messages.ts";

/** The files by which a data directory is known: see `docs/reference/formats.md`. */
const IDENTITY = "identity";
const LOCK = /^lock-[0-9a-f]{8}\.sock$/;

/**
 * Sends a request to the node in a local data directory. Yields the response's bytes and returns its result.
 *
 * @throws OperatorError; the reason of `signal`
 */
export async function* askNode(
  dataDir: string,
  request: OperatorRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, unknown, void> {
  const socket = await connectTo(dataDir, signal);
  try {
    // A suspended node still accepts connections, but never answers.
    const idleMs = Math.min(Math.max(1, request.timeoutMs ?? LIMITS.operatorIdleMs), TIMER_MS_MAX);
    socket.setTimeout(idleMs, () => {
      const text = `the node has not answered for ${idleMs / 1_000} s: it is busy, hung or suspended`;
      socket.destroy(new OperatorError("silent", text, "unknown"));
    });
    socket.write(encodeRequest(request));
    const reader = new AnswerReader();
    for await (const chunk of socket) {
      for (const piece of reader.push(chunk)) {
        if (piece.type === "done") return piece.result;
        // The time that the caller takes, as with a slow pipe, is not the node's.
        socket.setTimeout(0);
        yield piece.bytes;
        socket.setTimeout(idleMs);
      }
    }
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof OperatorError) throw cause;
    if (cause instanceof DecodeError)
      throw new OperatorError("bad-answer", `the node sent an invalid response: ${cause.message}`);
  } finally {
    socket.destroy();
  }
  signal.throwIfAborted();
  throw new OperatorError(
    "ended",
    "the node exited or closed the connection before its response was complete",
    "unknown",
  );
}

/** @throws OperatorError; the reason of `signal` */
async function connectTo(dataDir: string, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  try {
    const socket = await connectIn(`${dataDir}/${OPERATOR_FOLDER}`, OPERATOR_SOCKET);
    socket.on(
      "close",
      whenAborted(signal, () => socket.destroy()),
    );
    return socket;
  } catch (cause) {
    throw new OperatorError("no-node", await whyNoNode(dataDir, (cause as NodeJS.ErrnoException).code));
  }
}

/** @throws errors of the file system */
async function connectIn(folder: string, name: string): Promise<Socket> {
  const at = socketFolder(folder);
  try {
    const socket = connect(`${at.path}/${name}`);
    await once(socket, "connect");
    return socket;
  } finally {
    at.close();
  }
}

/** Explains why no node answers in a data directory, and how to fix it. */
async function whyNoNode(dataDir: string, code: string | undefined): Promise<string> {
  if (process.platform === "win32")
    return "this command is not supported on Windows, where nodes have no operator socket";
  if (code === "EACCES" || code === "EPERM") {
    return `only the service's user may operate the node in ${dataDir}: run this command as that user, for example with \`sudo -u\``;
  }
  if (!existsSync(dataDir)) return `directory ${dataDir} does not exist`;
  const names = readdirSync(dataDir);
  if (!names.includes(IDENTITY))
    return `${dataDir} is not a node's data directory: pass the service's \`dataDir\`, or wait for its first start`;
  for (const name of names.filter((one) => LOCK.test(one))) {
    const lock = await connectIn(dataDir, name).catch(() => undefined);
    lock?.destroy();
    if (lock !== undefined) {
      return `the node in ${dataDir} is running but has no operator socket: unless it is starting, stopping or being restored, upgrade it, or see its log for the reason`;
    }
  }
  return `no node is running in ${dataDir}: start the service first`;
}
