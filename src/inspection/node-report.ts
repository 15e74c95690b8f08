import { type PeerId, UniqueId } from "../identity/index.ts";
import { DecodeError } from "../wire/index.ts";

/** What one node tells a visitor. Plain JSON; a later version adds fields and changes none. */
export interface NodeReport {
  readonly version: number;
  /** The wall clock of the node. */
  readonly atMs: number;
  readonly id: string;
  readonly name: string;
  readonly addresses: readonly string[];
  /** The version of mosaik. */
  readonly software: string;
  readonly isReady: boolean;
  /** The time since the node began. */
  readonly upMs: number;
  /** The memory of the whole process. Undefined in a simulation. */
  readonly memoryBytes?: number | undefined;
  /** Room on the disk of the data directory. Undefined without one. */
  readonly diskFreeBytes?: number | undefined;
  readonly problems: readonly ReportedProblem[];
  readonly groups: readonly GroupReport[];
  /** Other nodes that this one knows, also silent ones that vote in its groups. */
  readonly peers: readonly PeerReport[];
  /** Streams that the node produces or consumes: the first ones of `streamCount`. A stream that it does both with is there twice. */
  readonly streams?: readonly StreamReport[] | undefined;
  readonly streamCount?: number | undefined;
  /** Undefined if the network has no `require` on this node. */
  readonly admission?: AdmissionReport | undefined;
  /** Undefined unless the node has several secrets. */
  readonly rotation?: RotationReport | undefined;
}

export interface AdmissionReport {
  /** Peers that this node knows of, and does not admit. */
  readonly notAdmitted: readonly {
    readonly id: PeerId;
    readonly name: string;
    /** A validator cannot judge now. Otherwise the peer is refused. */
    readonly isUndecided: boolean;
    readonly reason: string;
  }[];
}

export interface RotationReport {
  /** The number of the node's secrets. */
  readonly secrets: number;
  /** `new` if the node got its first secret after the others, `old` if it got another one later, `unknown` if it got them together. */
  readonly first: string;
  /** The visitor has proved the node's first secret. */
  readonly isFirstProved: boolean;
  /** The ids of linked peers that have not. */
  readonly peersWithoutFirst: readonly string[];
}

export interface ReportedProblem {
  readonly code: string;
  /** Tells problems of one code apart. Equal on all nodes that report the same fact, such as the id of a silent voter. */
  readonly key: string;
  /** The id of the group concerned. */
  readonly group?: string | undefined;
  readonly message: string;
  readonly sinceMs: number;
}

/** A group, as one member sees it. Of a group with a secret or a `require` of its own only the fields up to `votersConnected` are told. */
export interface GroupReport {
  readonly id: string;
  readonly state: string;
  readonly voters: number;
  readonly votersConnected: number;
  readonly name?: string | undefined;
  readonly term?: number | undefined;
  readonly leader?: string | undefined;
  /** The ids of the voters. */
  readonly voterIds?: readonly string[] | undefined;
  /** The ids of the voters that this member cannot reach. */
  readonly missingIds?: readonly string[] | undefined;
  /** Commands that this member applied. */
  readonly position?: number | undefined;
  /** Commands applied in a second, over the last half minute. */
  readonly perSecond?: number | undefined;
  /** Of the leader alone: log entries that are committed, and that the slowest voter in sight has not confirmed yet. */
  readonly lag?: number | undefined;
  /** Undefined if the group has a machine of its own. */
  readonly collections?: CollectionsReport | undefined;
}

/** What a group of collections has, in numbers. No keys and no values are told. */
export interface CollectionsReport {
  /** The memory that all collections take, and the memory that they may take. */
  readonly bytes: number;
  readonly bytesMax: number;
  readonly count: number;
  /** Those with most entries, of `count`. */
  readonly listed: readonly CollectionReport[];
  readonly lockCount: number;
  /** Locks that somebody holds, of `lockCount`: first those that most calls wait for, then those that have been held for longest. */
  readonly locks: readonly LockReport[];
  /** Calls that wait for any lock. */
  readonly waiting: number;
}

export interface CollectionReport {
  readonly name: string;
  /** `map`, `set`, `cell`, `once`, `list`, `priority-queue` or `locks`. */
  readonly kind: string;
  readonly entries: number;
}

export interface LockReport {
  /** The name of the locks that it belongs to. */
  readonly collection: string;
  /** The id of the peer that holds it. Of several holders the first one. */
  readonly holder: string;
  readonly holders: number;
  /** The token of the first holder's lease. It tells locks of one collection apart. */
  readonly token: number;
  /** The lock is held since then at least. A node remembers a quarter of an hour, in steps of 5 s. */
  readonly sinceMs: number;
  /** Calls that wait for it. */
  readonly waiting: number;
}

export interface StreamReport {
  readonly name: string;
  /** `producer` or `consumer`. */
  readonly role: string;
  /** Values sent, once for each consumer, or received, since the node opened the stream. */
  readonly values: number;
  /** Values that consumers wanted and did not get. */
  readonly missed: number;
  /** The linked consumers of a producer, or the linked producers of a consumer. */
  readonly peerCount: number;
  /** Some of these, the slowest ones first. */
  readonly peers: readonly StreamPeerReport[];
}

export interface StreamPeerReport {
  readonly id: string;
  readonly values: number;
  readonly missed: number;
  /** Values that wait for the consumer. */
  readonly queued: number;
  /** The part of the values that the consumer got, over the last half minute, from 0 to 1. Undefined if there were none. */
  readonly share?: number | undefined;
}

export interface PeerReport {
  readonly id: PeerId;
  readonly name: string;
  readonly addresses: readonly string[];
  /** The last sign of life of a silent voter. Undefined for other peers. */
  readonly heardMs?: number | undefined;
  /** What the validators say of its tickets, and the end of these. Undefined if no rule has admitted it. */
  readonly admitted?: { readonly by: readonly string[]; readonly untilMs?: number | undefined } | undefined;
}

/** Above all limits of a node that keeps its own. */
const ITEMS_MAX = 4_096;
const TEXT_MAX = 4_096;

/**
 * Checks a report that came from a node. Unknown fields are dropped.
 *
 * @throws DecodeError
 */
export function readReport(document: unknown): NodeReport {
  const report = new Fields(document);
  return {
    version: report.number("version"),
    atMs: report.number("atMs"),
    id: report.text("id"),
    name: report.text("name"),
    addresses: report.texts("addresses"),
    software: report.text("software"),
    isReady: report.boolean("isReady"),
    upMs: report.number("upMs"),
    memoryBytes: report.optional("memoryBytes", "number"),
    diskFreeBytes: report.optional("diskFreeBytes", "number"),
    problems: report.list("problems").map((problem) => ({
      code: problem.text("code"),
      key: problem.text("key"),
      group: problem.optional("group", "text"),
      message: problem.text("message"),
      sinceMs: problem.number("sinceMs"),
    })),
    groups: report.list("groups").map(readGroup),
    peers: report.list("peers").map(readPeer),
    streams: report.optional("streams", "list")?.map(readStream),
    streamCount: report.optional("streamCount", "number"),
    admission: readAdmission(report.optional("admission", "fields")),
    rotation: readRotation(report.optional("rotation", "fields")),
  };
}

function readPeer(peer: Fields): PeerReport {
  const admitted = peer.optional("admitted", "fields");
  return {
    id: peer.id("id"),
    name: peer.text("name"),
    addresses: peer.texts("addresses"),
    heardMs: peer.optional("heardMs", "number"),
    admitted: admitted && { by: admitted.texts("by"), untilMs: admitted.optional("untilMs", "number") },
  };
}

function readAdmission(admission: Fields | undefined): AdmissionReport | undefined {
  return (
    admission && {
      notAdmitted: admission.list("notAdmitted").map((peer) => ({
        id: peer.id("id"),
        name: peer.text("name"),
        isUndecided: peer.boolean("isUndecided"),
        reason: peer.text("reason"),
      })),
    }
  );
}

function readRotation(rotation: Fields | undefined): RotationReport | undefined {
  return (
    rotation && {
      secrets: rotation.number("secrets"),
      first: rotation.text("first"),
      isFirstProved: rotation.boolean("isFirstProved"),
      peersWithoutFirst: rotation.texts("peersWithoutFirst"),
    }
  );
}

function readStream(stream: Fields): StreamReport {
  return {
    name: stream.text("name"),
    role: stream.text("role"),
    values: stream.number("values"),
    missed: stream.number("missed"),
    peerCount: stream.number("peerCount"),
    peers: stream.list("peers").map((peer) => ({
      id: peer.id("id"),
      values: peer.number("values"),
      missed: peer.number("missed"),
      queued: peer.number("queued"),
      share: peer.optional("share", "number"),
    })),
  };
}

function readGroup(group: Fields): GroupReport {
  return {
    id: group.text("id"),
    state: group.text("state"),
    voters: group.number("voters"),
    votersConnected: group.number("votersConnected"),
    name: group.optional("name", "text"),
    term: group.optional("term", "number"),
    leader: group.optional("leader", "text"),
    voterIds: group.optional("voterIds", "texts"),
    missingIds: group.optional("missingIds", "texts"),
    position: group.optional("position", "number"),
    perSecond: group.optional("perSecond", "number"),
    lag: group.optional("lag", "number"),
    collections: readCollections(group.optional("collections", "fields")),
  };
}

function readCollections(collections: Fields | undefined): CollectionsReport | undefined {
  return (
    collections && {
      bytes: collections.number("bytes"),
      bytesMax: collections.number("bytesMax"),
      count: collections.number("count"),
      listed: collections.list("listed").map((one) => ({
        name: one.text("name"),
        kind: one.text("kind"),
        entries: one.number("entries"),
      })),
      lockCount: collections.number("lockCount"),
      locks: collections.list("locks").map((lock) => ({
        collection: lock.text("collection"),
        holder: lock.id("holder"),
        holders: lock.number("holders"),
        token: lock.number("token"),
        sinceMs: lock.number("sinceMs"),
        waiting: lock.number("waiting"),
      })),
      waiting: collections.number("waiting"),
    }
  );
}

/** Reads the fields of a JSON object from a peer. Every method throws `DecodeError`. */
export class Fields {
  readonly #object: object;

  constructor(value: unknown) {
    if (typeof value !== "object" || value === null) throw new DecodeError("an answer without fields");
    this.#object = value;
  }

  text(name: string): string {
    const value = this.#of(name);
    if (typeof value !== "string" || value.length > TEXT_MAX) throw wrong(name, "short text");
    return value;
  }

  id(name: string): PeerId {
    const value = this.#of(name);
    if (!UniqueId.is(value)) throw wrong(name, "an id");
    return value as PeerId;
  }

  /** A finite number that is not negative. */
  number(name: string): number {
    const value = this.#of(name);
    if (typeof value !== "number" || !Number.isFinite(value) || value < 0) throw wrong(name, "a number from 0 on");
    return value;
  }

  boolean(name: string): boolean {
    const value = this.#of(name);
    if (typeof value !== "boolean") throw wrong(name, "true or false");
    return value;
  }

  texts(name: string): readonly string[] {
    const isText = (value: unknown): value is string => typeof value === "string" && value.length <= TEXT_MAX;
    const values = this.#items(name);
    if (!values.every(isText)) throw wrong(name, "a list of short texts");
    return values;
  }

  /** As `number`. */
  numbers(name: string): readonly number[] {
    const isNumber = (value: unknown): value is number => Number.isFinite(value) && (value as number) >= 0;
    const values = this.#items(name);
    if (!values.every(isNumber)) throw wrong(name, "a list of numbers from 0 on");
    return values;
  }

  list(name: string): readonly Fields[] {
    return this.#items(name).map((value) => new Fields(value));
  }

  /** Any finite number. Undefined if the field is missing. */
  finite(name: string): number | undefined {
    const value = this.#of(name);
    if (value !== undefined && !Number.isFinite(value)) throw wrong(name, "a number");
    return value as number | undefined;
  }

  /** Base64 of any length. Undefined if the field is missing. */
  bytes(name: string): Uint8Array | undefined {
    const value = this.#of(name);
    if (value !== undefined && typeof value !== "string") throw wrong(name, "base64");
    return value === undefined ? undefined : Buffer.from(value, "base64");
  }

  fields(name: string): Fields {
    return new Fields(this.#of(name));
  }

  /** As the method of that name. Undefined if the field is missing or null. */
  optional<Type extends "text" | "number" | "texts" | "list" | "fields">(
    name: string,
    type: Type,
  ): ReturnType<Fields[Type]> | undefined {
    const value = this.#of(name);
    return value === undefined || value === null ? undefined : (this[type](name) as ReturnType<Fields[Type]>);
  }

  #items(name: string): readonly unknown[] {
    const value = this.#of(name);
    if (!Array.isArray(value) || value.length > ITEMS_MAX) throw wrong(name, `a list of at most ${ITEMS_MAX}`);
    return value;
  }

  #of(name: string): unknown {
    return Object.hasOwn(this.#object, name) ? Reflect.get(this.#object, name) : undefined;
  }
}

function wrong(name: string, wanted: string): DecodeError {
  return new DecodeError(`\`${name}\` of an answer is not ${wanted}`);
}
