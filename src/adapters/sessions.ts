import {
  type CollectionGroup,
  DELETE,
  defineMap,
  type LeaseOptions,
  type Lifetime,
  type MapEntry,
  type ReplicatedMap,
} from "../collections/index.ts";
import { badOption, type Options } from "../env/index.ts";
import { DATE_MS_MAX, expiringAt } from "./expiry.ts";
import { PendingWrites } from "./pending-writes.ts";
import { checkStoreOptions, readFrom, readIfReady, type StoreOptions } from "./store-options.ts";
import { storedKey } from "./stored-key.ts";

/**
 * Options of `sessionStore`, which has these corner cases:
 *
 * - A slower request keeps another request's renewal or change of `maxAge`, unless both end at about the same time,
 *   before its node has applied the other write. Then the session may expire after the old `maxAge`.
 * - `__proto__` keys are not stored.
 *
 * With `@fastify/session`:
 *
 * - Before 11.2, `session.reload()` after another request's logout returns an empty session, and saving it stores the
 *   old id again, as with Redis.
 * - A loaded session has a field `mosaikLoaded`, which is not stored. Before 11.2, if your `idGenerator` repeats ids,
 *   do not let `regenerate` keep that field, as Passport's `keepSessionInfo` does. The new session would look like the
 *   destroyed one, and would not be saved.
 */
export type SessionOptions = StoreOptions &
  Options<{
    /** How long an idle session lives if its cookie has no expiry. Default: one day. */
    ttlMs: number;
    /**
     * Skips the write that renews a session if the last renewal was less than this long ago, so a session may expire up
     * to this much earlier. Capped at a tenth of the session's lifetime. Only for express-session with `resave: false`.
     * Default: 0, so every request renews its session.
     *
     * It also skips `session.touch()`. Changes to the data or to `maxAge` are always stored immediately. A call of
     * `session.save()` counts as the renewal if its request ends within a second. It has no effect with
     * `@fastify/session`, which renews a session by saving it.
     */
    touchAfterMs: number;
  }>;

type Cookie = Readonly<{ expires?: Date | string | null | undefined; originalMaxAge?: number | null | undefined }>;
/** The part of a session that the store reads. */
type Session = Readonly<{
  cookie?: Cookie | undefined;
  [LONG_ID]?: string;
  [LOADED]?: unknown;
  __fastifySessionMetadata?: { generation?: string };
}>;
/** express-session links a session to its request, and Express links that to the response. */
type Served = Readonly<{ req?: { res?: { cork?(): void; uncork(): void; readonly writableEnded: boolean } } }>;
type Incoming = Readonly<{ sessionID: string }>;
type Done<T = void> = (error?: unknown, result?: T) => void;

/** The part of express-session's `Store` that is extended here. */
interface StoreBase {
  /** Builds a request's session from the stored data. */
  createSession(request: Incoming, stored: Session): Session;
}

const DAY_MS = 86_400_000;
/** The stored field that keeps an id whose key is a hash. */
const LONG_ID = "\0id";
/**
 * `@fastify/session` has no `createSession`, but copies all fields of the stored data. This one holds the `SeenCookie`
 * of a loaded session.
 */
const LOADED = "mosaikLoaded";
/**
 * express-session recomputes `originalMaxAge` from the clock, and `expires` is recomputed here, so both can be slightly
 * off.
 */
const DRIFT_MS = 20;
/**
 * express-session touches a session that its request has just saved. The save counts as the renewal for this long, the
 * precision of a cookie's expiry.
 */
const SAVE_RENEWS_MS = 1_000;

/** A cookie as a request loaded or last saved it. It tells the request's own changes from those of other requests. */
class SeenCookie {
  /** The id of the session. Its fields may be copied to a new one, which has not been seen. */
  readonly #id: string;
  readonly #cookie: Cookie;
  readonly #endMs: number;
  readonly isSaved: boolean;

  constructor(id: string, { cookie }: Session, isSaved = false) {
    const { expires, originalMaxAge } = cookie ?? {};
    this.isSaved = isSaved;
    this.#id = id;
    this.#cookie = { expires, originalMaxAge };
    this.#endMs = Math.min(new Date(expires ?? 0).getTime(), Date.now() + (originalMaxAge ?? DATE_MS_MAX));
  }

  isFor(id: string): boolean {
    return id === this.#id;
  }

  /** Whether the request has at most renewed the cookie. */
  isKeptBy({ cookie }: Session): boolean {
    return hasSameAge(this.#cookie, cookie) && new Date(cookie?.expires ?? 0).getTime() >= this.#endMs - DRIFT_MS;
  }

  /** Keeps it out of the stored data. */
  toJSON(): undefined {}
}

/**
 * Creates a store for express-session or `@fastify/session`:
 * `session({ store: sessionStore(session.Store, group), secret })`. Sessions are stored as JSON data. A destroyed
 * session stays destroyed: a slower request that started earlier cannot touch or save it. `SessionOptions` lists the
 * corner cases.
 *
 * Without a quorum, requests with a session fail after `timeoutMs`, because reads are `strong` by default: the next
 * request may go to a different node.
 *
 * @param Store - the `Store` class of express-session, or the `MemoryStore` class of `@fastify/session`
 * @param options - `name` defaults to `sessions`
 * @throws `bad-option`
 */
export function sessionStore<Store extends object>(
  Store: abstract new () => Store,
  group: CollectionGroup,
  options: SessionOptions = {},
): Store {
  checkStoreOptions(options, ["ttlMs", "touchAfterMs"]);
  const { touchAfterMs = 0 } = options;
  if (typeof touchAfterMs !== "number" || !(touchAfterMs >= 0)) {
    throw badOption("touchAfterMs", "must be a number of milliseconds, 0 or more");
  }
  const sessions = new Sessions(group, options);
  /** Has the sessions that were loaded from the store, or already saved by their request. */
  const seen = new WeakMap<Session, SeenCookie>();
  const seenAs = (id: string, session: Session): SeenCookie | undefined => {
    const cookie = seen.get(session) ?? session[LOADED];
    return cookie instanceof SeenCookie && cookie.isFor(id) ? cookie : undefined;
  };

  class SessionStore extends baseWithoutStorage(Store) {
    override createSession(request: Incoming, data: Session): Session {
      const session = super.createSession(request, data);
      seen.set(session, new SeenCookie(request.sessionID, session));
      return session;
    }
    get(id: string, done: Done<Session | null>): void {
      // express-session adds `generate` to its store.
      settle(sessions.get(id), "generate" in this ? done : markingLoaded(id, done));
    }
    set(id: string, session: Session, done?: Done): void {
      const before = seenAs(id, session);
      const cookie = new SeenCookie(id, session, true);
      const written = before ? sessions.replace(id, session, before.isKeptBy(session)) : sessions.put(id, session);
      // A request may save its new session twice, and another request may destroy it in between.
      const saved = written.then(() => void seen.set(session, cookie));
      settle(holdingResponse(session as Served, saved), done);
    }
    /** `@fastify/session` 11.2 saves and regenerates an existing session with this method. */
    compareAndSet(id: string, generation: string, session: Session, done?: Done): void {
      const keepsCookie = generationOf(id, session) === generation && seenAs(id, session)?.isKeptBy(session) === true;
      const cookie = new SeenCookie(id, session, true);
      const saved = sessions
        .compareAndSet(id, generation, session, keepsCookie)
        .then(() => void seen.set(session, cookie));
      settle(saved, done);
    }
    touch(id: string, session: Session, done?: Done): void {
      const before = seenAs(id, session);
      const afterMs = Math.max(touchAfterMs, before?.isSaved === true ? SAVE_RENEWS_MS : 0);
      settle(sessions.touch(id, session, before?.isKeptBy(session) ?? false, afterMs), done);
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

/**
 * Returns the nearest class that stores nothing itself. A method inherited from a memory store would use that store's
 * empty local map.
 */
function baseWithoutStorage(Store: abstract new () => object): new () => StoreBase {
  let { prototype } = Store;
  while ("get" in prototype) prototype = Object.getPrototypeOf(prototype);
  return prototype.constructor;
}

function settle<T>(work: Promise<T>, done: Done<T> = () => {}): void {
  work.then(
    (result) => done(null, result),
    (error) => done(error),
  );
}

function markingLoaded(id: string, done: Done<Session | null>): Done<Session | null> {
  return (error, session) => {
    if (!session) return done(error, session);
    Reflect.set(session, LOADED, new SeenCookie(id, session));
    done(error, session);
    Reflect.deleteProperty(session, LOADED);
  };
}

/**
 * express-session sends the headers while it saves, so a client could follow a redirect to another node before the
 * session is there.
 */
async function holdingResponse({ req }: Served, saved: Promise<void>): Promise<void> {
  const response = req?.res;
  if (typeof response?.cork !== "function" || response.writableEnded) return saved;
  response.cork();
  try {
    await saved;
  } finally {
    if (!response.writableEnded) response.uncork();
  }
}

/**
 * The sessions of a group, by their ids. An entry's lifetime decides when its session ends, because `touch` leaves the
 * stored cookie as it is.
 */
class Sessions {
  readonly #group: CollectionGroup;
  readonly #options: SessionOptions;
  readonly #sessions: ReplicatedMap<string, Session>;
  readonly #name: string;

  constructor(group: CollectionGroup, options: SessionOptions) {
    this.#group = group;
    this.#options = options;
    this.#name = options.name ?? "sessions";
    this.#sessions = group.collection(defineMap<string, Session>(this.#name));
  }

  get(id: string): Promise<Session | null> {
    return this.#readAfterWrites(id, () => {
      const entry = this.#sessions.entry(storedKey(id));
      return entry === undefined ? null : sessionOf(entry);
    });
  }
  all(): Promise<Record<string, Session>> {
    return this.#readAfterWrites(undefined, () => {
      const pairs = [...this.#sessions.keys()].flatMap((key) => {
        const entry = this.#sessions.entry(key);
        return entry === undefined ? [] : [[entry.value[LONG_ID] ?? key, sessionOf(entry)] as const];
      });
      return Object.fromEntries(pairs);
    });
  }
  count(): Promise<number> {
    return this.#readAfterWrites(undefined, () => this.#sessions.size);
  }

  async put(id: string, session: Session): Promise<void> {
    const endMs = this.#expiryOf(session);
    if (endMs <= Date.now()) return this.delete(id);
    const data = dataOf(id, session);
    await this.#trackWrite(id, () => this.#sessions.set(storedKey(id), data, this.#expiringAt(endMs)));
  }

  /**
   * Does nothing if the session is gone, because another request may have destroyed it.
   *
   * @param keepsCookie - the request has not changed the cookie, so what other requests did to it meanwhile stands
   */
  async replace(id: string, session: Session, keepsCookie: boolean): Promise<void> {
    const endMs = keepsCookie ? this.#sharedExpiryOf(id, session) : this.#expiryOf(session);
    if (endMs <= Date.now()) return keepsCookie ? undefined : this.delete(id);
    const [key, data] = [storedKey(id), dataOf(id, session)];
    const next = (now: Session | undefined): Session | typeof DELETE =>
      now === undefined ? DELETE : replacementOf(now, data, keepsCookie);
    await this.#trackWrite(id, () => this.#sessions.update(key, next, this.#expiringAt(endMs)));
  }

  /**
   * Replaces a session, unless another request has destroyed or regenerated it.
   *
   * @throws an error with the code `ENOENT` in that case
   */
  async compareAndSet(id: string, generation: string, session: Session, keepsCookie: boolean): Promise<void> {
    const endMs = keepsCookie ? this.#sharedExpiryOf(id, session) : this.#expiryOf(session);
    const hasEnded = endMs <= Date.now();
    if (hasEnded && keepsCookie) throw sessionGone();
    const data = dataOf(id, session);
    const next = (now: Session | undefined): Session | typeof DELETE => {
      // Returning `now` would give the newer session this request's expiry.
      if (now === undefined || generationOf(id, now) !== generation) throw sessionGone();
      return hasEnded ? DELETE : replacementOf(now, data, keepsCookie);
    };
    await this.#trackWrite(id, () => this.#sessions.update(storedKey(id), next, this.#expiringAt(endMs)));
  }

  /** @param afterMs - skips a renewal that would gain less than this */
  async touch(id: string, session: Session, keepsCookie: boolean, afterMs: number): Promise<void> {
    const endMs = keepsCookie ? this.#sharedExpiryOf(id, session) : this.#expiryOf(session);
    if (endMs <= Date.now()) return keepsCookie ? undefined : this.delete(id);
    const key = storedKey(id);
    const stored = this.#readLocalSession(id);
    if (keepsCookie && this.#canSkipRenewal(stored, endMs, afterMs)) return;
    if (keepsCookie || (stored !== undefined && hasSameAge(stored.value.cookie, session.cookie))) {
      await this.#sessions.touch(key, this.#expiringAt(endMs));
      return;
    }
    // The request has changed `maxAge`, as "remember me" does, and later requests need the new value.
    const cookie = dataOf(key, { cookie: session.cookie });
    const next = (now: Session | undefined): Session | typeof DELETE => (now ? { ...now, ...cookie } : DELETE);
    await this.#trackWrite(id, () => this.#sessions.update(key, next, this.#expiringAt(endMs)));
  }

  async delete(id: string): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#trackWrite(id, () => this.#sessions.delete(storedKey(id), { timeoutMs }));
  }
  async clear(): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#trackWrite(undefined, () => this.#sessions.clear({ timeoutMs }));
  }

  /** Starts a write that later reads wait for. */
  #trackWrite(id: string | undefined, write: () => Promise<unknown>): Promise<unknown> {
    return PendingWrites.run(this.#group, this.#name, { keys: id === undefined ? undefined : [id] }, write);
  }

  async #readAfterWrites<T>(id: string | undefined, read: () => T): Promise<T> {
    await Promise.all(PendingWrites.of(this.#group, this.#name)?.before(id === undefined ? undefined : [id]) ?? []);
    return readFrom(this.#group, this.#options, read);
  }

  #expiringAt(endMs: number): Lifetime & LeaseOptions {
    return expiringAt(endMs, this.#options.timeoutMs);
  }

  #expiryOf({ cookie }: Session): number {
    if (cookie?.expires) return new Date(cookie.expires).getTime();
    return Math.min(Date.now() + (this.#options.ttlMs ?? DAY_MS), DATE_MS_MAX);
  }

  /**
   * When a session ends, given that other requests may have renewed it or changed its `maxAge`, as far as this node
   * knows.
   */
  #sharedExpiryOf(id: string, session: Session): number {
    const entry = this.#readLocalSession(id);
    if (entry?.expiresInMs === undefined) return this.#expiryOf(session);
    const storedEndMs = Date.now() + entry.expiresInMs;
    return hasSameAge(entry.value.cookie, session.cookie)
      ? Math.max(storedEndMs, this.#expiryOf(session))
      : storedEndMs;
  }

  /** Whether renewing the entry until `endMs` would gain too little to be worth a write. */
  #canSkipRenewal(entry: MapEntry<Session> | undefined, endMs: number, afterMs: number): boolean {
    if (entry?.expiresInMs === undefined) return false;
    const lifetimeMs = endMs - Date.now();
    const gainMs = Math.max(0, lifetimeMs - entry.expiresInMs);
    // Without the second bound, a session shorter than `afterMs` would expire while it is in use.
    return gainMs < Math.min(afterMs, lifetimeMs / 10);
  }

  #readLocalSession(id: string): MapEntry<Session> | undefined {
    return readIfReady(() => this.#sessions.entry(storedKey(id)));
  }
}

/**
 * `@fastify/session` 11.2 keeps a session's key when it regenerates the session, and changes the generation. Older
 * sessions have none.
 */
function generationOf(id: string, session: Session): string {
  return session.__fastifySessionMetadata?.generation ?? id;
}

function sessionGone(): Error {
  return Object.assign(new Error("the session has expired, or was destroyed or regenerated"), { code: "ENOENT" });
}

/** Returns the data to store. Another request's change of `maxAge` stands if this request has left the cookie alone. */
function replacementOf(now: Session, data: Session, keepsCookie: boolean): Session {
  return keepsCookie && now.cookie && !hasSameAge(now.cookie, data.cookie) ? { ...data, cookie: now.cookie } : data;
}

function hasSameAge(one: Cookie | undefined, other: Cookie | undefined): boolean {
  const driftMs = Math.abs((one?.originalMaxAge ?? 0) - (other?.originalMaxAge ?? 0));
  return driftMs <= DRIFT_MS && !one?.expires === !other?.expires;
}

/** The stored session, with the expiry that its last `touch` gave it. */
function sessionOf({ value: { [LONG_ID]: _, ...session }, expiresInMs }: MapEntry<Session>): Session {
  const { cookie } = session;
  if (!cookie?.expires || expiresInMs === undefined) return session;
  const endMs = Date.now() + expiresInMs;
  if (Math.abs(endMs - new Date(cookie.expires).getTime()) <= DRIFT_MS) return session;
  return { ...session, cookie: { ...cookie, expires: new Date(endMs).toISOString() } };
}

/** A session consists of class instances, whose `toJSON` methods define what is stored. */
function dataOf(id: string, session: Session): Session {
  const text = JSON.stringify(session);
  // A client can send `__proto__` keys, which collections reject.
  const withoutProto = (key: string, value: unknown): unknown => (key === "__proto__" ? undefined : value);
  const data = JSON.parse(text, text.includes('"__proto__"') ? withoutProto : undefined) as Session;
  return storedKey(id) === id ? data : { ...data, [LONG_ID]: id.toWellFormed() };
}
