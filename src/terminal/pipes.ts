import { constants, createReadStream, createWriteStream, fstatSync, openSync, statSync } from "node:fs";
import { Socket } from "node:net";
import { addAbortSignal, type Readable, type Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { wrongUsage } from "./cli-failure.ts";

const CHECK_FOR_READER_MS = 50;
const UTF8 = new TextDecoder("utf-8", { fatal: true });
const STANDARD = ["/dev/stdin", "/dev/stdout", "/dev/stderr"];
/**
 * After an ordinary `stat` of a pipe or socket, Node 20 and 22 stop resolving symbolic links, so the next import from a
 * linked package fails. With this option, Node keeps the result elsewhere.
 */
const OF_PIPE = { bigint: true } as const;

/**
 * The descriptor that a path such as `/dev/stdout` or `/dev/fd/63` stands for. It is used directly, because a socket
 * cannot be opened by its path.
 */
function descriptorOf(path: string): number | undefined {
  if (STANDARD.includes(path)) return STANDARD.indexOf(path);
  const [, digits] = /^\/(?:dev|proc\/self)\/fd\/(\d{1,9})$/.exec(path) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

export function isStandardInput(path: string): boolean {
  return path === "-" || descriptorOf(path) === 0;
}

/** Whether the shell has redirected a pipe or a file to standard input. */
export function hasPipedInput(): boolean {
  const stats = fstatSync(0, OF_PIPE);
  return stats.isFIFO() || stats.isFile();
}

export function isStandardOutput(path: string): boolean {
  return path === "-" || descriptorOf(path) === 1;
}

/** Whether the path names a pipe or an open descriptor, which can be neither read twice nor replaced. */
export function isPipe(path: string): boolean {
  if (path === "-" || descriptorOf(path) !== undefined) return true;
  try {
    return statSync(path, OF_PIPE).isFIFO();
  } catch {
    return false; // opening it as a file reports the reason
  }
}

/** Pipes use the event loop, because a thread that is blocked on one would keep the process from exiting. */
function isPolled(fd: number): boolean {
  const stats = fstatSync(fd, OF_PIPE);
  return stats.isFIFO() || stats.isSocket();
}

/**
 * Reads a path for which `isPipe` is true.
 *
 * @throws errors of the file system; an `AbortError`
 */
export async function* readPipe(path: string, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
  yield* addAbortSignal(signal, isStandardInput(path) ? process.stdin : openToRead(path));
}

/**
 * Decodes UTF-8, and drops a byte order mark.
 *
 * @throws `CliFailure` for invalid bytes, and for NUL bytes, because UTF-16 can be valid UTF-8
 */
export function utf8Text(what: string, bytes: Uint8Array): string {
  try {
    if (!bytes.includes(0)) return UTF8.decode(bytes);
  } catch {
    // Reported below.
  }
  throw wrongUsage(`${what} is not valid UTF-8 text, and may be UTF-16 or Latin-1: convert it to UTF-8`);
}

function openToRead(path: string): Readable {
  const fd = descriptorOf(path) ?? openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return isPolled(fd) ? new Socket({ fd, writable: false }) : createReadStream(path, { fd });
}

/**
 * Opens a path for which `isPipe` is true. A named pipe opens once it has a reader.
 *
 * @throws errors of the file system; an `AbortError`
 */
export async function openToWrite(path: string, signal: AbortSignal): Promise<Writable> {
  if (isStandardOutput(path)) return process.stdout;
  const fd = descriptorOf(path) ?? (await openNamedPipe(path, signal));
  const stream = isPolled(fd) ? new Socket({ fd, readable: false }) : createWriteStream(path, { fd });
  // Each write reports its own error.
  return stream.on("error", () => {});
}

async function openNamedPipe(path: string, signal: AbortSignal): Promise<number> {
  for (;;) {
    try {
      return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENXIO") throw error;
    }
    await sleep(CHECK_FOR_READER_MS, undefined, { signal });
  }
}
