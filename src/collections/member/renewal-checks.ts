// The safety argument is in docs/internals/collections.md, "Renewals of a member that is behind".
import { type Env, LIMITS } from "../../env/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { type Key, readKey, writeKey } from "../keys.ts";
import { type CollectionsState, LockCollection } from "../state/index.ts";
import { queueIn } from "../state/queue/index.ts";

/**
 * A longer question would delay the next renewal. It holds thousands of leases, and the rest wait for the next
 * question.
 */
const QUESTION_BYTES_MAX = 256 * 1_024;

/** Identifies one grant of a lock, or one attempt at a job. */
export interface LeaseName {
  readonly collection: string;
  /** The lock's key, or the job's id. */
  readonly key: Key;
  /** The position of the command that granted it. */
  readonly token: number;
  /** Tells the grants of one command apart: the number of a claim, or the index of a slot. */
  readonly number: number;
}

/** The renewal of a remote session. The group records no answer for it, and skips it after `notAfterMs`. */
export interface SessionRenewal {
  readonly client: number;
  readonly notAfterMs: number;
}

/** A renewal that this member's replica has not applied yet. */
export interface PendingRenewal {
  /** The number of its command. */
  readonly call: number;
  /** Set if the leases are the locks of a remote session. `call` is then a command that follows that renewal. */
  readonly session?: SessionRenewal | undefined;
  /** The leases that it would extend. */
  leases(): Iterable<LeaseName>;
  /** A voter has applied the renewal, and still had these leases afterwards. */
  onConfirmed(isHeld: (lease: LeaseName) => boolean): void;
}

export interface RenewalChecksOptions {
  readonly env: Pick<Env, "after">;
  /** This process's client ID in the group. */
  readonly client: number;
  /** The state of the replica. Undefined while it is being replaced. */
  readonly live: () => CollectionsState | undefined;
  readonly ask: (question: Uint8Array) => void;
}

/**
 * Asks the voters to confirm this process's renewals while its replica is behind, and answers such questions from other
 * members.
 *
 * A question is `client, call`, a list of `collection, key, token, number`, and an empty name that ends the list. An
 * answer is `client, call, count`, and the `token, number` of each lease that is still held. For a remote session,
 * the question continues with its `client, notAfterMs`, and the answer with its `client`. Both may gain fields at the
 * end.
 */
export class RenewalChecks {
  readonly #options: RenewalChecksOptions;
  /** By call. A renewal times out with its lease, so there are only a few. */
  readonly #pending = new Map<number, PendingRenewal>();

  constructor(options: RenewalChecksOptions) {
    this.#options = options;
  }

  /**
   * Asks repeatedly, because a voter that has not applied the renewal yet does not answer.
   *
   * @returns a function that stops asking
   */
  start(renewal: PendingRenewal, intervalMs: number): () => void {
    const { env } = this.#options;
    const askAgain = (): void => {
      timer = env.after(intervalMs, askAgain);
      this.#ask(renewal);
    };
    let timer = env.after(intervalMs, askAgain);
    this.#pending.set(renewal.call, renewal);
    return () => {
      timer.cancel();
      this.#pending.delete(renewal.call);
    };
  }

  /**
   * @returns undefined unless this replica has applied the renewal
   * @throws DecodeError
   */
  answer(question: Uint8Array): Uint8Array | undefined {
    const reader = new ByteReader(question);
    const [client, call] = [reader.varint(), reader.varint()];
    const state = this.#options.live();
    const outcome = state?.clients.get(client)?.answers.get(call);
    if (state === undefined || outcome === undefined) return undefined;
    // Any command renews its client's locks, but a worker's renewal can fail.
    const hasSucceeded = "answer" in outcome && outcome.answer === true;
    const leases = [...readLeases(reader)];
    const session = reader.remaining > 0 ? { client: reader.varint(), notAfterMs: reader.varint() } : undefined;
    // The group may have skipped the session's renewal.
    if (session !== undefined && state.timeMs > session.notAfterMs) return undefined;
    const held = leases.filter(
      (lease) => holdsLock(state, session?.client ?? client, lease) || (hasSucceeded && holdsJob(state, lease)),
    );
    const writer = new ByteWriter().varint(client).varint(call).varint(held.length);
    for (const { token, number } of held) writer.varint(token).varint(number);
    // 0.13.0 ignores an answer that does not repeat the session.
    if (session !== undefined) writer.varint(session.client);
    return writer.finish();
  }

  /** @throws DecodeError */
  onAnswer(answer: Uint8Array): void {
    const reader = new ByteReader(answer);
    const [client, call] = [reader.varint(), reader.varint()];
    const renewal = client === this.#options.client ? this.#pending.get(call) : undefined;
    if (renewal === undefined) return;
    const held = new Set<string>();
    for (let left = reader.count(QUESTION_BYTES_MAX, 2); left > 0; left--)
      held.add(idOf({ token: reader.varint(), number: reader.varint() }));
    renewal.onConfirmed((lease) => held.has(idOf(lease)));
  }

  #ask(renewal: PendingRenewal): void {
    const writer = new ByteWriter().varint(this.#options.client).varint(renewal.call);
    const headBytes = writer.length;
    for (const { collection, key, token, number } of renewal.leases()) {
      writeKey(writer.text(collection), key);
      writer.varint(token).varint(number);
      if (writer.length >= QUESTION_BYTES_MAX) break;
    }
    if (writer.length === headBytes) return;
    writer.text("");
    if (renewal.session !== undefined) writer.varint(renewal.session.client).varint(renewal.session.notAfterMs);
    this.#options.ask(writer.finish());
  }
}

function* readLeases(reader: ByteReader): Generator<LeaseName> {
  for (;;) {
    const collection = reader.text(LIMITS.nameBytesMax);
    if (collection === "") return;
    yield { collection, key: readKey(reader), token: reader.varint(), number: reader.varint() };
  }
}

/** The tokens must match, because a claim that has expired comes back if its request is repeated. */
function holdsLock(state: CollectionsState, client: number, { collection, key, token, number }: LeaseName): boolean {
  const locks = state.find(collection);
  return locks instanceof LockCollection && locks.find(key, client, number)?.token === token;
}

/** An attempt whose `finish` was applied stays open until its own replica has the result. */
function holdsJob(state: CollectionsState, { collection, key, token }: LeaseName): boolean {
  const job = queueIn(state, collection)?.entries.get(key);
  return job?.attempt?.token === token && (job.state === "running" || job.state === "done");
}

function idOf({ token, number }: Pick<LeaseName, "token" | "number">): string {
  return `${token}/${number}`;
}
