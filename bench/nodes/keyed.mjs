// The workloads of the collections benchmark. Each compared system only implements the individual operations.
import { countLatency, countOperations, medianOf, middleOf, nowUs, rateOf } from "./measure.mjs";
import { Steady } from "./steady.mjs";

const KEYS = 1_000;
/** So many that two transfers seldom meet. */
const ACCOUNTS = 10_000;
const SESSIONS = 20;
const VALUE = "v".repeat(100);
const TTL_MS = 600_000;

/**
 * Subclasses have `get(key)`, `set(key, value)`, `setObject(key, object, ttlMs)`, `increment(key)`, `transfer(from, to)`, `lock(key)`, which takes
 * and releases it, `updateSession(id, change)`, and `publish(text)`, which writes a text that others watch. Those give what they see to `arrived`.
 */
export class Keyed extends Steady {
  #next = 0;
  #delays = [];
  #latestUs;
  #awaited;

  /** Writes all keys that are read later. */
  async writeKeys() {
    for (let key = 0; key < KEYS; key++) await this.#set();
  }

  gets(inFlight, durationMs, count) {
    return figureOf(() => this.#get(), inFlight, durationMs, count);
  }

  sets(inFlight, durationMs, count) {
    return figureOf(() => this.#set(), inFlight, durationMs, count);
  }

  /** Writes sessions of about 130 bytes as JSON. Each side encodes them in its usual way. */
  objectSets(inFlight, durationMs) {
    const set = () => {
      const userId = this.#next++;
      const session = {
        userId,
        name: "Ada Lovelace",
        email: "ada@example.com",
        roles: ["admin", "editor"],
        isVerified: true,
        seenAt: Date.now(),
      };
      return this.setObject(`session-${userId % KEYS}`, session, TTL_MS);
    };
    return figureOf(set, inFlight, durationMs);
  }

  /** Reads and writes the same keys in random order. */
  mixes(inFlight, durationMs, writeShare) {
    const readOrWrite = () => (Math.random() < writeShare ? this.#set() : this.#get());
    return figureOf(readOrWrite, inFlight, durationMs);
  }

  increments(inFlight, durationMs) {
    return figureOf(() => this.increment(`count-${this.#next++ % KEYS}`), inFlight, durationMs);
  }

  transfers(inFlight, durationMs) {
    const transfer = () => {
      const from = Math.floor(Math.random() * ACCOUNTS);
      const to = (from + 1 + Math.floor(Math.random() * (ACCOUNTS - 1))) % ACCOUNTS;
      return this.transfer(`account-${from}`, `account-${to}`);
    };
    return figureOf(transfer, inFlight, durationMs);
  }

  locks(inFlight, durationMs, count) {
    return figureOf(() => this.lock(`lock-${this.#next++}`), inFlight, durationMs, count);
  }

  /** Loads a session, counts a page view in it, and saves it. */
  sessionUpdates(inFlight, durationMs, count) {
    const countView = (stored) => {
      const session = stored ?? {
        cookie: { originalMaxAge: TTL_MS, expires: new Date(Date.now() + TTL_MS) },
        views: 0,
      };
      session.views++;
      return session;
    };
    return figureOf(
      () => this.updateSession(`visitor-${this.#next++ % SESSIONS}`, countView),
      inFlight,
      durationMs,
      count,
    );
  }

  /** Publishes the time, over and over. @returns the last one */
  async publishTimes(durationMs) {
    let lastUs = 0;
    for (const endUs = nowUs() + durationMs * 1000; lastUs < endUs; countOperations(1)) {
      lastUs = nowUs();
      await this.publish(String(lastUs));
    }
    return lastUs;
  }

  /** Called with each text that another process published. */
  arrived(text) {
    const sentUs = Number(text);
    this.#delays.push(nowUs() - sentUs);
    this.#latestUs = sentUs;
    if (sentUs === this.#awaited?.lastUs) this.#awaited.resolve();
  }

  /** Resolves once the last time has arrived. @returns the median delay in microseconds */
  async delayUntil(lastUs) {
    if (this.#latestUs !== lastUs) {
      await new Promise((resolve) => {
        this.#awaited = { lastUs, resolve };
      });
    }
    for (const us of this.#delays) countLatency(us / 1000);
    return middleOf(this.#delays.splice(0));
  }

  #get() {
    return this.get(`key-${this.#next++ % KEYS}`);
  }

  #set() {
    return this.set(`key-${this.#next++ % KEYS}`, VALUE);
  }
}

/** One operation at a time: the median, in microseconds. Several: operations per second. Only the first ends after `count`. */
async function figureOf(operation, inFlight, durationMs, count) {
  if (inFlight === 1) return medianOf(operation, { durationMs, count });
  return (await rateOf(operation, { inFlight, durationMs })).perSecond;
}
