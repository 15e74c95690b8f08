// All gateways derive the same ids from a client's names, in every release. Each includes the grant, so one caller
// cannot act as another.
import { createHash } from "node:crypto";
import { SESSION } from "../state/index.ts";

export interface SessionId {
  readonly hash: string;
  readonly client: number;
}

/** The ids of members have 48 bits, so they are all below this. */
const FIRST_ID = 2 ** 52;
const RECENT_SESSIONS_MAX = 4_096;

export function sessionOf(grant: string, session: string): SessionId {
  const hash = hashOf("session", grant, session);
  return { hash: hash.toString("latin1", 0, SESSION.hashBytes), client: idOf(hash) };
}

/** Remembers the ids of recent sessions, because a hash takes longer than the rest of planning a small request. */
export class SessionIds {
  readonly #recent = new Map<string, { readonly grant: string; readonly id: SessionId }>();

  of(grant: string, session: string): SessionId {
    const known = this.#recent.get(session);
    if (known?.grant === grant) return known.id;
    if (this.#recent.size >= RECENT_SESSIONS_MAX) this.#recent.clear();
    const id = sessionOf(grant, session);
    this.#recent.set(session, { grant, id });
    return id;
  }
}

export function workerIdOf(grant: string, worker: string): number {
  return idOf(hashOf("worker", grant, worker));
}

/**
 * Every copy of a call must give its jobs the same ids.
 *
 * @param count - counts the jobs of one transaction
 */
export function jobIdOf({ hash }: SessionId, call: number, count: number): string {
  return `${Buffer.from(hash, "latin1").toString("hex", 6)}-${call.toString(36)}-${count.toString(36)}`;
}

/**
 * Distinguishes a copy of a call from a different call with its number. It takes the call as parsed JSON, because the
 * operations that it becomes depend on the gateway's codecs and clock. FNV-1a is enough, because a collision can only
 * harm the client that has reused its own number.
 */
export function callHashOf(call: unknown): number {
  const text = JSON.stringify(call);
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

function hashOf(...parts: readonly string[]): Buffer {
  return createHash("sha256").update(JSON.stringify(parts)).digest();
}

function idOf(hash: Buffer): number {
  return FIRST_ID + Number(hash.readBigUInt64BE() >> 12n);
}
