import { type Env, kindOf, LIMITS, type Logger, type Scope } from "../../env/index.ts";
import type { IncarnationId, SnapshotReader } from "../../storage/index.ts";
import type { ValueForm } from "../../wire/index.ts";
import type { SyncHandlers } from "../machine/custom-sync-options.ts";
import type { MachineRuntime } from "../machine/runtime.ts";
import type { SyncFrame, SyncRefusal } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { chunkFormOf, headPartLength, PART_PREFIX_BYTES } from "../replica/snapshot-format.ts";
import { nextTurn } from "../replica/time-slicing.ts";
import { readSnapshot } from "./load-store.ts";
import type { SnapshotServer } from "./snapshot-server.ts";
import { bytesOf, decodeSyncMessage, encodeSyncMessage, sessionBytesMax } from "./sync-messages.ts";

/** A restored state is released when it has had no session for this long. */
const IDLE_US = 10_000_000;
/**
 * The member that is behind enforces the limits, and reports them. The provider allows this multiple, in case that
 * member does not.
 */
const LIMIT_FACTOR = 2;

type Request = SyncFrame & { type: "sync-head" | "sync-request" };

interface Session {
  readonly id: number;
  readonly connection: MemberConnection;
  readonly reader: SnapshotReader;
  readonly endUs: number;
  /** Unanswered requests. The first is being handled. */
  readonly requests: Request[];
  /** The bytes of the snapshot's head that were sent. */
  headBytes: number;
  bytes: number;
}

/** The application's provider for one snapshot. */
interface Provider {
  readonly handlers: SyncHandlers;
  /** The form of the snapshot's values, which the replies must be able to rebuild. */
  readonly form: ValueForm;
}

interface RestoredState {
  readonly provider: Promise<Provider>;
  readonly controller: AbortController;
  lastUsedUs: number;
}

export interface SyncProviderOptions {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  /** The name of the group. */
  readonly name: string;
  readonly incarnation: IncarnationId;
  readonly runtime: MachineRuntime;
  readonly server: Pick<SnapshotServer, "readerOf" | "keepOpen">;
}

/**
 * Answers the custom sync sessions of other members, from the snapshots that the server has offered. A snapshot is
 * restored at the first request, so a session that declines costs little. Its sessions share that state, and the
 * server's limit on open snapshots also bounds the number of states.
 */
export class SyncProvider {
  readonly #options: SyncProviderOptions;
  readonly #sessions = new Map<MemberConnection, Session>();
  readonly #states = new Map<SnapshotReader, RestoredState>();

  constructor(options: SyncProviderOptions) {
    this.#options = options;
  }

  /** Shown by `inspect()`. */
  get counts(): { readonly syncSessions: number; readonly syncStates: number } {
    return { syncSessions: this.#sessions.size, syncStates: this.#states.size };
  }

  onFrame(connection: MemberConnection, frame: Exclude<SyncFrame, { type: "sync-reply" | "sync-refused" }>): void {
    if (frame.type === "sync-open") {
      const reason = this.#openSession(connection, frame);
      if (reason !== undefined) connection.send({ type: "sync-refused", session: frame.session, reason });
      return;
    }
    const session = this.#sessions.get(connection);
    if (session?.id !== frame.session) return;
    if (frame.type === "sync-close") return void this.#sessions.delete(connection);
    const waiting = session.requests.push(frame);
    if (waiting > LIMITS.syncRequestsInFlightMax)
      this.#failSession(session, new RangeError("too many requests in flight"));
    // Closing does not wait for this task, because the application's handler may never return.
    else if (waiting === 1)
      this.#answerQueuedRequests(session).catch((cause: unknown) => this.#failSession(session, cause));
  }

  onDisconnected(connection: MemberConnection): void {
    this.#sessions.delete(connection);
  }

  /** Called with the member's duties. Keeps the snapshots of sessions open, and releases what is no longer used. */
  tick(): void {
    if (this.#sessions.size === 0 && this.#states.size === 0) return;
    const nowUs = this.#nowUs();
    for (const session of this.#sessions.values()) {
      const { reader } = session;
      if (!this.#isSnapshotOpen(reader) || nowUs > session.endUs) this.#endSession(session, "gone");
      else this.#options.server.keepOpen(reader.head.index);
      const state = this.#states.get(reader);
      if (state !== undefined) state.lastUsedUs = nowUs;
    }
    for (const [reader, { lastUsedUs }] of this.#states) {
      if (!this.#isSnapshotOpen(reader) || nowUs - lastUsedUs > IDLE_US) this.#releaseRestoredState(reader);
    }
  }

  stop(): void {
    for (const session of this.#sessions.values()) this.#endSession(session, "gone");
    for (const reader of this.#states.keys()) this.#releaseRestoredState(reader);
  }

  #openSession(connection: MemberConnection, frame: SyncFrame & { type: "sync-open" }): SyncRefusal | undefined {
    const { runtime, incarnation, server } = this.#options;
    this.#sessions.delete(connection);
    if (runtime.sync === undefined || connection.machine?.version !== runtime.version) return "unsupported";
    const reader = frame.incarnation === incarnation ? server.readerOf(frame.index) : undefined;
    if (reader === undefined) return "gone";
    if (this.#sessions.size >= LIMITS.syncSessionsMax) return "busy";
    const endUs = this.#nowUs() + LIMIT_FACTOR * LIMITS.syncSessionMsMax * 1_000;
    this.#sessions.set(connection, {
      id: frame.session,
      connection,
      reader,
      endUs,
      requests: [],
      headBytes: 0,
      bytes: 0,
    });
    return undefined;
  }

  /** Answers requests in order, one per event-loop tick. */
  async #answerQueuedRequests(session: Session): Promise<void> {
    const { id, connection, reader, requests } = session;
    while (requests.length > 0) {
      if (!(await nextTurn(this.#options.scope)) || !this.#isSessionActive(session)) return;
      const request = requests[0] as Request;
      const data = await (request.type === "sync-head"
        ? nextHeadPart(session)
        : this.#runRequestHandler(session, request.data));
      if (!this.#isSessionActive(session)) return;
      const reply = { type: "sync-reply", session: id, data } as const;
      session.bytes += bytesOf(request) + bytesOf(reply);
      if (session.bytes > LIMIT_FACTOR * sessionBytesMax(reader.head.bytes))
        throw new RangeError("the session transferred too many bytes");
      requests.shift();
      connection.send(reply);
    }
  }

  async #runRequestHandler({ reader }: Session, data: Uint8Array): Promise<Uint8Array> {
    const request = decodeSyncMessage(data);
    const [name, input] = Array.isArray(request) ? (request as unknown[]) : [];
    const { handlers, form } = await this.#restoredStateOf(reader).provider;
    const handler = typeof name === "string" && Object.hasOwn(handlers, name) ? handlers[name] : undefined;
    if (typeof handler !== "function") {
      const hint = String(name) in handlers ? ": inherited methods are not handlers, so return an object literal" : "";
      throw new TypeError(`the provider has no handler named \`${String(name).slice(0, 80)}\`${hint}`);
    }
    return encodeSyncMessage(await handler.call(handlers, input), "reply", form);
  }

  #restoredStateOf(reader: SnapshotReader): RestoredState {
    let state = this.#states.get(reader);
    if (state === undefined) {
      const controller = new AbortController();
      state = { provider: this.#restoreSnapshot(reader, controller.signal), controller, lastUsedUs: this.#nowUs() };
      this.#states.set(reader, state);
    }
    return state;
  }

  async #restoreSnapshot(reader: SnapshotReader, signal: AbortSignal): Promise<Provider> {
    const { runtime } = this.#options;
    const snapshot = await readSnapshot(reader, this.#options, signal);
    const { chunks, position, machine } = snapshot;
    const { version } = machine;
    if (version < runtime.shapeVersion)
      throw new Error(`the member asked for a state of version ${version}, which this build would migrate`);
    const instance = runtime.create();
    instance.restore?.(chunks, version);
    const handlers = await runtime.sync?.provider(instance.machine, { position, version, signal });
    if (typeof handlers === "object" && handlers !== null) return { handlers, form: chunkFormOf(snapshot) };
    throw new TypeError(`\`sync.provider\` must return an object of functions, got ${kindOf(handlers)}`);
  }

  #failSession(session: Session, cause: unknown): void {
    if (!this.#isSessionActive(session)) return;
    if (!this.#isSnapshotOpen(session.reader)) return this.#endSession(session, "gone");
    const { logger, name } = this.#options;
    logger.warn({ group: name, peer: session.connection.peer, cause }, "cannot answer a member's custom state sync");
    this.#endSession(session, "failed");
  }

  #endSession({ id, connection }: Session, reason: SyncRefusal): void {
    this.#sessions.delete(connection);
    if (connection.isOpen) connection.send({ type: "sync-refused", session: id, reason });
  }

  #releaseRestoredState(reader: SnapshotReader): void {
    this.#states.get(reader)?.controller.abort();
    this.#states.delete(reader);
  }

  #isSessionActive(session: Session): boolean {
    return this.#sessions.get(session.connection) === session;
  }

  #isSnapshotOpen(reader: SnapshotReader): boolean {
    return this.#options.server.readerOf(reader.head.index) === reader;
  }

  #nowUs(): number {
    return this.#options.env.clock.monotonicUs();
  }
}

/** Reads the next of the library's own parts of the snapshot. Empty after the last one. */
async function nextHeadPart(session: Session): Promise<Uint8Array> {
  const { reader, headBytes } = session;
  const length = headPartLength(await reader.read(headBytes, PART_PREFIX_BYTES));
  session.headBytes += length;
  return length === 0 ? new Uint8Array(0) : reader.read(headBytes, length);
}
