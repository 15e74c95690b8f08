import type { KeptOutcome } from "./call-results.ts";
import type { WriteAnswer } from "./command-types.ts";

/** All members must agree on these, so they change only with the state machine's version. */
export const SESSION = {
  hashBytes: 16,
  /** A call's number is `seq` times this, plus its index in the request. */
  callsPerRequest: 1_024,
  forgetAfterMs: 120_000,
  /** A session without answers. */
  emptyBytes: 900,
  /** The answers of one request. */
  answerBytesMax: 4 * 1_048_576,
} as const;

/**
 * The memory of all sessions, in steps: new sessions cannot stop existing ones, and those cannot stop the release of a
 * lock.
 */
export const SESSIONS_BYTES_MAX = { new: 60 * 1_048_576, write: 63 * 1_048_576, urgent: 64 * 1_048_576 } as const;

/** What the group knows about a client that reaches it through gateways. Since version 3. */
export interface RemoteSession {
  /** Identifies the grant and the session, with one character per byte. */
  readonly hash: string;
  /** The number of its latest request. */
  seq: number;
  /** The memory of that request's answers. */
  answerBytes: number;
}

/**
 * The sessions of remote clients, by client ID. Their answers are never dropped for room, so they are counted apart
 * from those of members.
 */
export class Sessions {
  readonly #sessions = new Map<number, RemoteSession>();
  #bytes = 0;

  get count(): number {
    return this.#sessions.size;
  }
  get bytes(): number {
    return this.#bytes;
  }
  /** True while no new session is accepted. */
  get isFull(): boolean {
    return this.#bytes >= SESSIONS_BYTES_MAX.new;
  }

  get(client: number): RemoteSession | undefined {
    return this.#sessions.get(client);
  }

  add(client: number, session: RemoteSession): void {
    this.#sessions.set(client, session);
    this.#bytes += SESSION.emptyBytes + session.answerBytes;
  }

  setAnswerBytes(session: RemoteSession, bytes: number): void {
    this.#bytes += bytes - session.answerBytes;
    session.answerBytes = bytes;
  }

  remove(client: number): void {
    const session = this.#sessions.get(client);
    if (session === undefined) return;
    this.#sessions.delete(client);
    this.#bytes -= SESSION.emptyBytes + session.answerBytes;
  }
}

/** The memory of a recorded outcome. */
export function outcomeBytes(outcome: KeptOutcome): number {
  if (typeof outcome === "number") return 32;
  return 96 + ("answer" in outcome ? valueBytes(outcome.answer) : 0);
}

/** The memory of the values in an answer, such as the items that a call has removed. */
export function valueBytes(answer: WriteAnswer): number {
  if (typeof answer === "string") return answer.length;
  let bytes = 0;
  if (Array.isArray(answer)) for (const value of answer) bytes += 32 + (typeof value === "string" ? value.length : 0);
  return bytes;
}
