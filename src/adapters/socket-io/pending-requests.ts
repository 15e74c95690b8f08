import { type Env, LIMITS, mosaikError, type Timer } from "../../env/index.ts";
import { type ClusterMessage, type Data, TYPE } from "./protocol.ts";

/** The same as in socket.io's own cluster adapter. */
export const TIMEOUT_MS = 5_000;

export interface ServerRequest {
  readonly namespace: string;
  /** Default: 5 seconds without any progress, so that a large reply can take longer. */
  readonly timeoutMs?: number | undefined;
  /** Called with the reply of each server that has the namespace. */
  readonly onReply: (data: Data) => void;
  /** For a broadcast: called with each client's acknowledgement. These follow the reply with their count. */
  readonly onAck?: (value: unknown) => void;
  /** Called once, when all servers have replied or the request has failed. */
  readonly onDone: (error: Error | null) => void;
}

interface Pending {
  readonly request: ServerRequest;
  /** Undefined until the request is sent. */
  missing: Set<string> | undefined;
  acksDue: number;
  isDone: boolean;
  timer: Timer;
}

/** The requests of one server that wait for replies from the others. */
export class PendingRequests {
  readonly #env: Env;
  readonly #call: (callback: () => void) => void;
  readonly #pending = new Map<string, Pending>();
  #nextId = 1;

  /** @param call - runs application code, and reports its errors */
  constructor(env: Env, call: (callback: () => void) => void) {
    this.#env = env;
    this.#call = call;
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** Whether a server has yet to reply. Acknowledgements of clients do not count. */
  get awaitsServers(): boolean {
    return [...this.#pending.values()].some(({ isDone }) => !isDone);
  }

  /**
   * Returns the id of the request.
   *
   * @throws `overloaded`
   */
  add(request: ServerRequest): string {
    if (this.#pending.size >= LIMITS.socketRequestsMax) {
      const message = `${this.#pending.size} socket.io requests are already waiting for other servers; await some first`;
      throw mosaikError("overloaded", message, { hidden: { rejected: [] } });
    }
    const id = String(this.#nextId++);
    this.#pending.set(id, {
      request,
      missing: undefined,
      acksDue: 0,
      isDone: false,
      timer: this.#startTimeout(id, request),
    });
    return id;
  }

  cancel(id: string): void {
    this.#pending.get(id)?.timer.cancel();
    this.#pending.delete(id);
  }

  onSent(id: string, servers: readonly string[]): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    pending.missing = new Set(servers);
    // Callbacks must not run before the call that made the request has returned.
    if (servers.length === 0) void Promise.resolve().then(() => this.#finishIfComplete(id, pending));
  }

  onReply(server: string, { type, data }: ClusterMessage): void {
    const id = data?.requestId ?? "";
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    if (type === TYPE.clientAck) {
      pending.acksDue--;
      this.#call(() => pending.request.onAck?.(data?.packet));
    } else {
      pending.missing?.delete(server);
      pending.acksDue += data?.clientCount ?? 0;
      if (type !== TYPE.noNamespace && !pending.isDone) pending.request.onReply(data as Data);
    }
    this.#finishIfComplete(id, pending);
  }

  /** Restarts the default timeout of the requests that wait for a server, because it is sending a large message. */
  onProgress(server: string): void {
    for (const [id, pending] of this.#pending) {
      if (pending.request.timeoutMs !== undefined || pending.missing?.has(server) !== true) continue;
      pending.timer.cancel();
      pending.timer = this.#startTimeout(id, pending.request);
    }
  }

  /** @param namespace - set if the server closed only this namespace */
  onGone(server: string, isLost: boolean, namespace?: string): void {
    for (const [id, pending] of [...this.#pending]) {
      if (namespace !== undefined && namespace !== pending.request.namespace) continue;
      if (pending.missing?.delete(server) !== true) continue;
      if (isLost) this.#failRequest(id, new Error("lost the connection to a socket.io server before it responded"));
      else this.#finishIfComplete(id, pending);
    }
  }

  close(): void {
    for (const id of [...this.#pending.keys()]) {
      this.#failRequest(
        id,
        mosaikError("closed", "the socket.io server or its network closed before all servers responded"),
      );
    }
  }

  #startTimeout(id: string, { timeoutMs = TIMEOUT_MS }: ServerRequest): Timer {
    return this.#env.after(timeoutMs, () => {
      // Applications match this text, which is that of socket.io's own cluster adapter.
      this.#failRequest(
        id,
        new Error(`timeout reached: missing ${this.#pending.get(id)?.missing?.size ?? "all"} responses`),
      );
    });
  }

  #finishIfComplete(id: string, pending: Pending): void {
    if (pending.missing?.size !== 0) return;
    if (pending.acksDue <= 0) this.cancel(id);
    this.#finishRequest(pending, null);
  }

  #failRequest(id: string, error: Error): void {
    const pending = this.#pending.get(id);
    this.cancel(id);
    if (pending !== undefined) this.#finishRequest(pending, error);
  }

  #finishRequest(pending: Pending, error: Error | null): void {
    if (pending.isDone) return;
    pending.isDone = true;
    this.#call(() => pending.request.onDone(error));
  }
}
