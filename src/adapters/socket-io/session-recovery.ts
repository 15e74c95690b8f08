import { type CollectionGroup, defineMap, type ReplicatedMap } from "../../collections/index.ts";
import { LIMITS } from "../../env/index.ts";
import type { Network } from "../../network/index.ts";
import { type ClusterMessage, type Flags, type Packet, type SentSelection, TYPE } from "./protocol.ts";
import type { Warn } from "./throttled-warn.ts";
import { pack, plainFieldsOf, unpack } from "./value-serialization.ts";

export type RecoveryOptions = Readonly<{ group: CollectionGroup; durationMs: number }>;

/** What socket.io saves when a client disconnects. */
export type Session = Readonly<{ sid: string; pid: string; rooms: readonly string[]; data: unknown }>;

type StoredSession = Session & Readonly<{ nsp: string; server: string }>;
type StoredPacket = Readonly<{ nsp: string; opts: SentSelection; data: unknown[]; atMs: number }>;

interface Context {
  readonly name: string;
  readonly server: string;
  readonly network: Network;
  readonly warn: Warn;
  readonly isConnected: (server: string) => boolean;
}

/** A client misses packets before its server notices the disconnection, so packets outlive sessions by this much. */
const DETECTION_MS = 60_000;
/** A reconnecting client waits at most this long for each call to the group, and then gets a new session. */
const TIMEOUT_MS = 2_000;
/** A client can reconnect before its previous server has stored the session. */
const RETRY_DELAYS_MS = [0, 50, 200];
/** What an entry takes besides its value. */
const ENTRY_BYTES = 256;
const OFFSET = /^\d{1,16}(,[\w-]{8}:\d{1,16})*$/;
const EVENT = 2;

/** Whether socket.io expects a packet to carry an offset, and to be replayed. */
export function isRecoverable({ type, id }: Packet, flags: Flags | undefined): boolean {
  return type === EVENT && id === undefined && flags?.volatile === undefined;
}

/**
 * Connection state recovery. Each server numbers its broadcasts and stores them in the group in the background, so
 * delivery never waits for a quorum. Broadcasts of different servers have no common order, so a client's offset holds
 * the time and the latest number of every server. A session is restored only if every later broadcast is available.
 */
export class SessionRecovery {
  readonly #group: CollectionGroup;
  readonly #durationMs: number;
  readonly #context: Context;
  readonly #sessions: ReplicatedMap<string, Uint8Array>;
  /** The key is `server:number`. */
  readonly #packets: ReplicatedMap<string, Uint8Array>;
  /** The number of the latest broadcast that this server has delivered, for each server. */
  readonly #latest = new Map<string, { readonly number: number; readonly seenMs: number }>();
  /** Recent broadcasts of all servers, which the group may not have yet. */
  readonly #recent = new ByteBudget<Uint8Array>(() => {});
  /** The keys that this server has stored. */
  readonly #stored = new ByteBudget<undefined>((key) => this.#trackWrite(this.#packets.delete(key)));
  readonly #writes = new Set<Promise<unknown>>();
  /** When a broadcast last came from a server that records none. */
  #unrecordedMs = Number.NEGATIVE_INFINITY;
  /** The number of this server's latest broadcast. */
  recorded = 0;

  constructor({ group, durationMs }: RecoveryOptions, context: Context) {
    this.#group = group;
    this.#durationMs = durationMs;
    this.#context = context;
    this.#sessions = group.collection(defineMap<string, Uint8Array>(`${context.name}/sessions`));
    this.#packets = group.collection(defineMap<string, Uint8Array>(`${context.name}/packets`));
  }

  /** The offset of a client that has received everything that this server has delivered. */
  get offset(): string {
    const nowMs = this.#nowMs;
    this.#forgetStoppedServers(nowMs);
    return offsetOf(nowMs, this.#latestSequenceNumbers());
  }

  /** Records a broadcast of this server. */
  record(nsp: string, { data }: Packet, opts: SentSelection): void {
    const { server } = this.#context;
    const key = `${server}:${this.recorded + 1}`;
    const packed = this.#cachePacket(key, { nsp, opts, data, atMs: this.#nowMs });
    this.#latest.set(server, { number: ++this.recorded, seenMs: this.#nowMs });
    this.#trackWrite(this.#packets.set(key, packed, { ttlMs: this.#durationMs + DETECTION_MS }));
    this.#stored.add(key, undefined, Math.min(packed.length, LIMITS.commandBytesMax));
  }

  onMessage(server: string, recorded: number | undefined, { type, nsp, data }: ClusterMessage): void {
    const atMs = this.#nowMs;
    if (!this.#latest.has(server)) this.#forgetStoppedServers(atMs);
    const number = Math.max(recorded ?? 0, this.#latest.get(server)?.number ?? 0);
    if (recorded !== undefined) this.#latest.set(server, { number, seenMs: atMs });
    if (type !== TYPE.broadcast || data?.opts === undefined || data.requestId !== undefined) return;
    const packet = data.packet as Packet;
    if (!isRecoverable(packet, data.opts.flags)) return;
    if (!recorded) this.#unrecordedMs = atMs;
    else this.#cachePacket(`${server}:${recorded}`, { nsp, opts: data.opts, data: packet.data, atMs });
  }

  persist(nsp: string, { sid, pid, rooms, data }: Session): void {
    const { server, warn } = this.#context;
    const save = async (): Promise<unknown> => {
      const session: StoredSession = { sid, pid, rooms, data: plainFieldsOf("socket.data", data, warn), nsp, server };
      return this.#sessions.set(pid, pack(session), { ttlMs: this.#durationMs, timeoutMs: TIMEOUT_MS });
    };
    this.#trackWrite(save());
  }

  /** Resolves with null if the client has to start a new session. `pid` and `offset` come from the client. */
  async restore(nsp: string, pid: string, offset: string): Promise<(Session & { missedPackets: unknown[][] }) | null> {
    if (!/^[\w-]{1,64}$/.test(pid) || offset.length > 65_536 || !OFFSET.test(offset)) return null;
    try {
      const session = await this.#takeSession(nsp, pid);
      const missedPackets = session && this.#missedPacketsOf(session, offset);
      return session && missedPackets ? { ...session, missedPackets } : null;
    } catch (cause) {
      this.#context.warn("could not recover a client's session, so it starts a new one", { cause });
      return null;
    }
  }

  /** Waits briefly for the writes in flight, so that clients can recover elsewhere after a graceful shutdown. */
  async flush(): Promise<void> {
    const done = new AbortController();
    const timeout = this.#context.network.clock.sleep(TIMEOUT_MS, { signal: done.signal }).catch(() => {});
    await Promise.race([Promise.all(this.#writes), timeout]);
    done.abort();
  }

  get #nowMs(): number {
    return Math.floor(this.#context.network.clock.nowMs());
  }

  /** Keeps offsets short: a server that has stopped is left out once its broadcasts have expired. */
  #forgetStoppedServers(nowMs: number): void {
    for (const [server, { seenMs }] of this.#latest) {
      const isExpired = nowMs > seenMs + this.#durationMs + DETECTION_MS;
      if (isExpired && server !== this.#context.server && !this.#context.isConnected(server))
        this.#latest.delete(server);
    }
  }

  #latestSequenceNumbers(): Map<string, number> {
    return new Map([...this.#latest].map(([server, { number }]) => [server, number]));
  }

  #cachePacket(key: string, packet: StoredPacket): Uint8Array {
    const packed = pack(packet);
    this.#recent.add(key, packed, packed.length);
    return packed;
  }

  #trackWrite(write: PromiseLike<unknown>): void {
    const tracked: Promise<unknown> = Promise.resolve(write)
      .catch((cause) =>
        this.#context.warn("could not store recovery data, so some clients will not recover", { cause }),
      )
      .finally(() => this.#writes.delete(tracked));
    this.#writes.add(tracked);
  }

  /** Deletes the session, so that only one connection can resume it. */
  async #takeSession(nsp: string, pid: string): Promise<StoredSession | undefined> {
    for (const delayMs of RETRY_DELAYS_MS) {
      if (delayMs > 0) await this.#context.network.clock.sleep(delayMs);
      await this.#group.sync({ timeoutMs: TIMEOUT_MS });
      const packed = this.#sessions.get(pid);
      if (packed === undefined) continue;
      const session = unpack<StoredSession>(packed);
      if (session.nsp !== nsp) return undefined;
      const { result: isTaken } = await this.#sessions.delete(pid, { timeoutMs: TIMEOUT_MS });
      return isTaken ? session : undefined;
    }
    return undefined;
  }

  /** Returns the packets to replay, each with its offset, or undefined if one is unavailable. */
  #missedPacketsOf(session: StoredSession, offset: string): unknown[][] | undefined {
    const [time, ...fields] = offset.split(",");
    const sinceMs = Number(time);
    if (this.#unrecordedMs >= sinceMs) return undefined;
    const seen = new Map(fields.map(splitKey));
    const missed: (StoredPacket & { server: string; number: number })[] = [];
    for (const [server, last] of this.#lastToReplay()) {
      const isInOffset = seen.has(server);
      let number = last;
      let orderMs = Number.POSITIVE_INFINITY;
      for (; number > (seen.get(server) ?? 0); number--) {
        const packed = this.#recent.get(`${server}:${number}`) ?? this.#packets.get(`${server}:${number}`);
        if (packed === undefined) return undefined;
        const packet = unpack<StoredPacket>(packed);
        // The client's server did not know this one, which may have stopped before the client connected.
        if (!isInOffset && packet.atMs < sinceMs) break;
        // Keeps the packets of one server in order, even if a clock went back.
        orderMs = Math.min(orderMs, packet.atMs);
        if (isFor(session, packet, server)) missed.push({ ...packet, atMs: orderMs, server, number });
      }
      if (!isInOffset) seen.set(server, number);
    }
    missed.sort((one, other) => one.atMs - other.atMs || one.number - other.number);
    return missed.map(({ data, server, number }) => [...data, offsetOf(sinceMs, seen.set(server, number))]);
  }

  /** Later broadcasts of a connected server are still on their way here, so replaying them would duplicate them. */
  #lastToReplay(): ReadonlyMap<string, number> {
    const last = this.#latestSequenceNumbers();
    for (const key of this.#packets.keys()) {
      const [server, number] = splitKey(key);
      if (!this.#context.isConnected(server) && number > (last.get(server) ?? 0)) last.set(server, number);
    }
    return last;
  }
}

function isFor(session: StoredSession, { nsp, opts: { rooms, except, flags } }: StoredPacket, server: string): boolean {
  if (nsp !== session.nsp || (flags.local === true && server !== session.server)) return false;
  const isIn = (room: string): boolean => session.rooms.includes(room);
  return (rooms.length === 0 || rooms.some(isIn)) && !except.some(isIn);
}

function offsetOf(atMs: number, numbers: ReadonlyMap<string, number>): string {
  return [atMs, ...[...numbers].map(([server, number]) => `${server}:${number}`)].join();
}

function splitKey(key: string): [string, number] {
  const [server = "", number] = key.split(":");
  return [server, Number(number)];
}

/** Keeps the newest entries that fit into `LIMITS.socketRecoveryBytesMax`. */
class ByteBudget<V> {
  readonly #entries = new Map<string, { readonly value: V; readonly bytes: number }>();
  readonly #onEvicted: (key: string) => void;
  #bytes = 0;

  constructor(onEvicted: (key: string) => void) {
    this.#onEvicted = onEvicted;
  }

  get(key: string): V | undefined {
    return this.#entries.get(key)?.value;
  }

  add(key: string, value: V, valueBytes: number): void {
    if (this.#entries.has(key)) return;
    this.#entries.set(key, { value, bytes: valueBytes + ENTRY_BYTES });
    this.#bytes += valueBytes + ENTRY_BYTES;
    if (this.#bytes <= LIMITS.socketRecoveryBytesMax) return;
    // Evicts in batches, because finding the first entry of a `Map` is slow after many deletions.
    for (const [oldest, { bytes }] of this.#entries) {
      if (this.#bytes <= LIMITS.socketRecoveryBytesMax * 0.95) return;
      this.#entries.delete(oldest);
      this.#bytes -= bytes;
      this.#onEvicted(oldest);
    }
  }
}
