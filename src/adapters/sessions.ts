import {
  type CollectionGroup,
  defineMap,
  type LeaseOptions,
  type Lifetime,
  type ReplicatedMap,
} from "../collections/index.ts";
import { MosaikError, type Options } from "../env/index.ts";
import { checkStoreOptions, readFrom, type StoreOptions } from "./options.ts";

/** Options of `sessionStore`. */
export type SessionOptions = StoreOptions &
  Options<{
    /** How long an idle session lives if its cookie has no expiry. Default: one day. */
    ttlMs: number;
  }>;

/** The part of a session that the store reads. */
type Session = Readonly<{ cookie: Readonly<{ expires?: Date | string | null | undefined }> }>;
type Done<T = void> = (error?: unknown, result?: T) => void;

/** The part of express-session's `Store` that is extended here. */
interface StoreBase {
  /** Builds a request's session from the stored data. */
  createSession(request: unknown, stored: Session): Session;
}

/** A write that may be sent again with `ttlMs`. */
interface Repeatable {
  readonly id: string;
  /** A later write that makes the retry obsolete. This write then shares its outcome. */
  supersededBy?: Promise<unknown>;
  /** It creates the session, so a later write that only replaces one cannot supersede it. */
  readonly isNew: boolean;
  /** Stores the data of such a later write in place of the retry. */
  retry?: () => Promise<unknown>;
}

const DAY_MS = 86_400_000;

/**
 * Creates a store for express-session: `session({ store: sessionStore(session.Store, group), secret })`. A session
 * created on one node is available on all others.
 *
 * A destroyed session stays destroyed: a slower request that started earlier cannot touch or save it. Sessions are
 * stored as JSON data. Reads are `strong` by default, because the next request may go to a different node. Without a
 * quorum, requests with a session fail after `timeoutMs`.
 *
 * @param Store - the `Store` class of express-session
 * @param options - `name` defaults to `sessions`
 * @throws `bad-option`
 */
export function sessionStore<Store extends object>(
  Store: abstract new () => Store,
  group: CollectionGroup,
  options: SessionOptions = {},
): Store {
  checkStoreOptions(options, ["ttlMs"]);
  const sessions = new Sessions(group, options);
  /** Sessions that were loaded from the store rather than created by this request. */
  const stored = new WeakSet<Session>();

  class SessionStore extends (Store as unknown as new () => StoreBase) {
    override createSession(request: unknown, data: Session): Session {
      const session = super.createSession(request, data);
      stored.add(session);
      return session;
    }
    get(id: string, done: Done<Session | null>): void {
      settle(sessions.get(id), done);
    }
    set(id: string, session: Session, done?: Done): void {
      if (stored.has(session)) return settle(sessions.replace(id, session), done);
      // A request may save its new session twice, and another request may destroy it in between.
      const saved = sessions.put(id, session).then(() => void stored.add(session));
      settle(saved, done);
    }
    touch(id: string, session: Session, done?: Done): void {
      settle(sessions.touch(id, session), done);
    }
    destroy(id: string, done?: Done): void {
      settle(sessions.delete(id), done);
    }
    all(done: Done<Record<string, Session>>): void {
      settle(sessions.all(), done);
    }
    length(done: Done<number>): void {
      settle(sessions.count(), done);
    }
    clear(done?: Done): void {
      settle(sessions.clear(), done);
    }
  }
  return new SessionStore() as unknown as Store;
}

function settle<T>(work: Promise<T>, done: Done<T> = () => {}): void {
  work.then(
    (result) => done(null, result),
    (error) => done(error),
  );
}

/** The sessions of a group, by their ids. */
class Sessions {
  readonly #group: CollectionGroup;
  readonly #options: SessionOptions;
  readonly #sessions: ReplicatedMap<string, Session>;
  readonly #repeatable = new Set<Repeatable>();

  constructor(group: CollectionGroup, options: SessionOptions) {
    this.#group = group;
    this.#options = options;
    this.#sessions = group.collection(defineMap<string, Session>(options.name ?? "sessions"));
  }

  get(id: string): Promise<Session | null> {
    return this.#read(() => this.#sessions.get(id) ?? null);
  }
  all(): Promise<Record<string, Session>> {
    return this.#read(() => Object.fromEntries(this.#sessions));
  }
  count(): Promise<number> {
    return this.#read(() => this.#sessions.size);
  }

  async put(id: string, session: Session): Promise<void> {
    if (isOver(session)) return this.delete(id);
    const data = dataOf(session);
    const set = (lifetime: Lifetime & LeaseOptions) => this.#sessions.set(id, data, lifetime);
    await this.#supersede(this.#pending(id), () => this.#write(id, session, set, true));
  }

  /** Does nothing if another request has destroyed the session meanwhile. */
  async replace(id: string, session: Session): Promise<void> {
    const data = isOver(session) ? undefined : dataOf(session);
    const pending = this.#pending(id);
    for (const one of pending.filter(({ isNew }) => isNew)) {
      one.retry = () => (data === undefined ? this.delete(id) : this.#sessions.set(id, data, this.#ttlOf(data)));
    }
    await this.#supersede(
      pending.filter(({ isNew }) => !isNew),
      () => this.#write(id, session, (lifetime) => this.#sessions.update(id, (now) => now && data, lifetime)),
    );
  }

  async touch(id: string, session: Session): Promise<void> {
    if (!isOver(session)) await this.#write(id, session, (lifetime) => this.#sessions.touch(id, lifetime));
  }

  async delete(id: string): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#supersede(this.#pending(id), () => this.#sessions.delete(id, { timeoutMs }));
  }
  async clear(): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#supersede([...this.#repeatable], () => this.#sessions.clear({ timeoutMs }));
  }

  #pending(id: string): Repeatable[] {
    return [...this.#repeatable].filter((one) => one.id === id);
  }

  /** Starts a write that the retries of earlier ones must not overtake. */
  #supersede(earlier: readonly Repeatable[], write: () => Promise<unknown>): Promise<unknown> {
    const written = write();
    for (const one of earlier) one.supersededBy = written;
    return written;
  }

  #read<T>(read: () => T): Promise<T> {
    return readFrom(this.#group, this.#options, read);
  }

  /** A session expires with its cookie, by the wall clock, because express-session accepts any session that the store returns. */
  async #write(
    id: string,
    session: Session,
    write: (lifetime: Lifetime & LeaseOptions) => Promise<unknown>,
    isNew = false,
  ): Promise<unknown> {
    const { timeoutMs } = this.#options;
    const { expires } = session.cookie;
    if (!expires) return write(this.#ttlOf(session));
    const expiresAt = new Date(expires);
    const call: Repeatable = { id, isNew };
    this.#repeatable.add(call);
    try {
      return await write({ expiresAt, timeoutMs });
    } catch (error) {
      // The group is still being upgraded.
      if (!MosaikError.is(error, "command-unsupported")) throw error;
      return call.supersededBy ?? call.retry?.() ?? write(this.#ttlOf({ cookie: { expires: expiresAt } }));
    } finally {
      this.#repeatable.delete(call);
    }
  }

  #ttlOf({ cookie: { expires } }: Session): Lifetime & LeaseOptions {
    const { ttlMs = DAY_MS, timeoutMs } = this.#options;
    return { ttlMs: expires ? Math.max(1, new Date(expires).getTime() - Date.now()) : ttlMs, timeoutMs };
  }
}

function isOver({ cookie: { expires } }: Session): boolean {
  return expires ? new Date(expires).getTime() <= Date.now() : false;
}

/** A session consists of class instances, whose `toJSON` methods define what is stored. */
function dataOf(session: Session): Session {
  return JSON.parse(JSON.stringify(session)) as Session;
}
