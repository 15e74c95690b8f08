import { once } from "node:events";
import { chmodSync, existsSync, lstatSync, mkdirSync, rmdirSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { LIMITS, type Logger, MosaikError, mosaikError, type Scope, type Timer } from "../env/index.ts";
import { type DataDirectory, type SocketFolder, socketFolder } from "../storage/index.ts";
import {
  decodeRequest,
  encodeBytesHead,
  encodeDone,
  encodeError,
  OPERATOR_FOLDER,
  OPERATOR_SOCKET,
  OperatorError,
  type OperatorRequest,
} from "./messages.ts";

/** How often the socket is re-created if it was deleted, or could not be created on a full disk. */
const CHECK_EVERY_MS = 5_000;
/** The number of keep-alives per `LIMITS.operatorIdleMs`, after which an operator gives up. */
const ALIVE_PER_IDLE = 6;
const LINE_END = 0x0a;
/** Tasks that may have taken effect, unless their error states otherwise. */
const CHANGING: ReadonlySet<OperatorRequest["task"]> = new Set(["lead", "leave", "recover", "remove", "write-sql"]);
/** The steps around a backup. */
const BOOKKEEPING: ReadonlySet<OperatorRequest["task"]> = new Set([
  "list-groups",
  "read-revision",
  "control-outbox",
  "complete-backup",
]);

/** Continuous backups send these requests every few seconds, so they would fill the log. */
function isRoutine({ task, intervalMs }: OperatorRequest): boolean {
  return BOOKKEEPING.has(task) || (task === "backup" && intervalMs !== undefined);
}

export interface AdminServerOptions {
  /** The data directory. This process has locked it. */
  readonly directory: Pick<DataDirectory, "path" | "isInUse">;
  readonly scope: Scope;
  readonly logger: Logger;
  /**
   * Does what an operator asks. Yields the bytes of the answer, and returns its result.
   *
   * @param signal - aborts when the operator is gone, or the node closes
   */
  readonly perform: (request: OperatorRequest, signal: AbortSignal) => AsyncGenerator<Uint8Array, object, void>;
  /** Default: `LIMITS.operatorIdleMs`. */
  readonly idleMs?: number;
  /** How often the socket is looked for. Default: 5 s. */
  readonly checkEveryMs?: number;
}

/**
 * Serves operators: local processes that can open the socket in the node's data directory.
 *
 * The node does not depend on it. If the socket cannot be created, the node logs the reason and keeps running.
 */
export class AdminServer {
  readonly #options: AdminServerOptions;
  readonly #folder: string;
  readonly #sockets = new Set<Socket>();
  #timer: Timer | undefined;
  #listening: { readonly server: Server; readonly at: SocketFolder } | undefined;
  /** The reason in the last warning. */
  #reported = "";

  constructor(options: AdminServerOptions) {
    this.#options = options;
    this.#folder = `${options.directory.path}/${OPERATOR_FOLDER}`;
  }

  /** Never throws. Operators can connect once it returns, unless a failure was logged. */
  open(): void {
    // A named pipe would be open to all users on the host.
    if (process.platform === "win32") return;
    this.#reopenOrCloseSocket();
    this.#timer = this.#options.scope.everyAligned(this.#options.checkEveryMs ?? CHECK_EVERY_MS, () =>
      this.#reopenOrCloseSocket(),
    );
  }

  /** Aborts all responses immediately. Never throws. */
  close(): void {
    this.#timer?.cancel();
    this.#stopListening();
    for (const socket of this.#sockets) socket.destroy();
    try {
      // The directory is re-created on each start, because remounting a volume may change its mode.
      rmdirSync(this.#folder);
    } catch {
      // The directory is missing or not empty.
    }
  }

  #reopenOrCloseSocket(): void {
    if (!this.#options.directory.isInUse) {
      this.#stopListening();
      for (const socket of this.#sockets) socket.destroy();
      return;
    }
    if (this.#listening !== undefined && existsSync(`${this.#folder}/${OPERATOR_SOCKET}`)) return;
    this.#stopListening();
    try {
      prepareFolder(this.#folder);
      this.#listen();
    } catch (cause) {
      this.#warnOnce(cause);
    }
  }

  #listen(): void {
    // No other process can be listening there, because this one has locked the directory.
    rmSync(`${this.#folder}/${OPERATOR_SOCKET}`, { force: true });
    const at = socketFolder(this.#folder);
    const server = createServer((socket) => this.#acceptConnection(socket));
    // Accept extra connections, so that they get a `busy` error.
    server.maxConnections = 2 * LIMITS.operatorsMax;
    server.on("error", (cause) => {
      this.#stopListening();
      this.#warnOnce(cause);
    });
    server.on("listening", () => {
      this.#reported = "";
    });
    this.#listening = { server, at };
    // See `directory-lock.ts` for `exclusive`.
    server.listen({ path: `${at.path}/${OPERATOR_SOCKET}`, exclusive: true });
    server.unref();
  }

  #stopListening(): void {
    const { server, at } = this.#listening ?? {};
    this.#listening = undefined;
    // Node deletes the socket's file, by the path that it was given.
    server?.close();
    at?.close();
  }

  /** Warns once for the same reason. */
  #warnOnce(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : String(cause);
    if (reason === this.#reported) return;
    this.#reported = reason;
    const text = "cannot open the operator socket, so commands such as `mosaik backup` cannot reach this node";
    this.#options.logger.warn({ folder: this.#folder }, `${text}: ${reason}`);
  }

  #acceptConnection(socket: Socket): void {
    const { idleMs = LIMITS.operatorIdleMs } = this.#options;
    const gone = new AbortController();
    const isBusy = this.#sockets.size >= LIMITS.operatorsMax;
    this.#sockets.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => {
      this.#sockets.delete(socket);
      gone.abort(mosaikError("closed", "the operator disconnected"));
    });
    socket.setTimeout(idleMs, () => socket.destroy());
    const chunks: Buffer[] = [];
    let length = 0;
    let isAsked = false;
    socket.on("data", (bytes: Buffer) => {
      // A connection has one request. More would be kept in memory for nothing.
      if (isAsked) return void socket.destroy();
      chunks.push(bytes);
      length += bytes.length;
      if (!bytes.includes(LINE_END) && length <= LIMITS.operatorRequestBytesMax) return;
      isAsked = true;
      const received = Buffer.concat(chunks.splice(0));
      const end = received.indexOf(LINE_END);
      const isOneLine = end === received.length - 1 && end <= LIMITS.operatorRequestBytesMax;
      const line = isOneLine ? received.toString("utf8", 0, end) : "";
      void this.#answerRequest(socket, isBusy ? undefined : line, gone.signal);
    });
  }

  /**
   * Never rejects.
   *
   * @param line - undefined if the node answers others, and this one has to come back
   */
  async #answerRequest(socket: Socket, line: string | undefined, signal: AbortSignal): Promise<void> {
    const { idleMs = LIMITS.operatorIdleMs, logger } = this.#options;
    let end: string;
    let alive: Timer | undefined;
    let mayChange = false;
    try {
      // A task may run for a long time without output, so send keep-alives.
      socket.setTimeout(0);
      alive = this.#options.scope.every(LIMITS.operatorIdleMs / ALIVE_PER_IDLE, () => socket.write(encodeBytesHead(0)));
      if (line === undefined)
        throw new OperatorError("busy", "the node is busy with other operator commands: try again later");
      const request = decodeRequest(line);
      mayChange = CHANGING.has(request.task);
      // Statements may contain personal data.
      const { body: _body, ...logged } = request;
      logger[isRoutine(request) ? "debug" : "info"](logged, `an operator on this host requested: ${request.task}`);
      end = encodeDone(await this.#performAndSendAnswer(socket, request, signal));
    } catch (cause) {
      if (signal.aborted) return;
      const { code, message, outcome = mayChange ? "unknown" : "not-applied" } = this.#errorOf(cause);
      end = encodeError({ code, message, outcome });
    } finally {
      alive?.cancel();
    }
    socket.setTimeout(idleMs);
    socket.end(end);
  }

  async #performAndSendAnswer(socket: Socket, request: OperatorRequest, signal: AbortSignal): Promise<object> {
    const { idleMs = LIMITS.operatorIdleMs, perform } = this.#options;
    const answer = perform(request, signal);
    try {
      for (;;) {
        const next = await answer.next();
        if (next.done === true) return next.value;
        socket.write(encodeBytesHead(next.value.length));
        if (socket.write(next.value)) continue;
        socket.setTimeout(idleMs);
        await once(socket, "drain", { signal });
        socket.setTimeout(0);
      }
    } finally {
      // Frees what the task holds, such as the copy of a state.
      await answer.return({}).catch(() => undefined);
    }
  }

  #errorOf(cause: unknown): Pick<MosaikError, "code" | "message" | "outcome"> | OperatorError {
    if (cause instanceof OperatorError || MosaikError.is(cause)) return cause;
    this.#options.logger.error({ cause }, "an operator command failed because of a bug");
    return new OperatorError("failed", "the node hit a bug: see its log for the cause", "unknown");
  }
}

/**
 * Creates an owner-only directory.
 *
 * @throws if a different user owns it; errors of the file system
 */
function prepareFolder(folder: string): void {
  try {
    mkdirSync(folder, { mode: 0o700 });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "EEXIST") throw cause;
  }
  const found = lstatSync(folder);
  if (!found.isDirectory()) throw new Error(`${folder} is not a directory: remove it`);
  if (found.uid !== process.geteuid?.()) throw new Error(`${folder} belongs to another user: remove it`);
  // A volume that was mounted again may have given it another mode, as Kubernetes does by `fsGroup`.
  if ((found.mode & 0o077) !== 0) chmodSync(folder, 0o700);
}
