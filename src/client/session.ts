import { randomName } from "./protocol.ts";
import type { ClientEnv } from "./waits.ts";

/** The group forgets a session after two idle minutes. */
const IDLE_MS_MAX = 100_000;

/**
 * What a client knows of the group: its history, the latest position, and the session that numbers the client's writes.
 */
export class ClientSession {
  id: string | undefined;
  history: string | undefined;
  /** Counts the changes of `history`. */
  epoch = 0;
  position = 0;
  /**
   * One callback for each lock claim that the group may have. They run after each request that renews them, and when
   * the session ends.
   */
  readonly claims = new Set<() => void>();
  readonly #env: ClientEnv;
  #seq = 0;
  #usableUntilMs = 0;

  constructor(env: ClientEnv) {
    this.#env = env;
  }

  /** Whether the group may have this session, or may still get a request of it. */
  get isLive(): boolean {
    return this.id !== undefined && this.#env.clock.wallMs() < this.#usableUntilMs;
  }

  /**
   * Numbers a request. It avoids a session that the group may not know, where one lost reply would make the outcome
   * unknown.
   */
  next(sentAt: number): object {
    if (!this.id || (!this.isLive && this.claims.size === 0)) {
      this.id = randomName(this.#env);
      this.#seq = 0;
      this.#usableUntilMs = 0;
    }
    return { session: this.id, seq: ++this.#seq, sentAt };
  }

  /**
   * Keeps the session in use. A request may still arrive, and only a later one of the same session prevents it from
   * overtaking newer writes.
   */
  keep(): void {
    this.#usableUntilMs = Infinity;
  }

  /** Records that the group has applied a numbered request that was sent at this time. */
  confirm(wallMs: number): void {
    this.#usableUntilMs = wallMs + IDLE_MS_MAX;
    this.reviewClaims();
  }

  end(id: string | undefined): void {
    if (id !== this.id) return;
    this.id = undefined;
    this.reviewClaims();
  }

  reviewClaims(): void {
    for (const review of this.claims) review();
  }

  /** Adopts a reply's history, unless a different reply has changed it since the request was sent. */
  adopt(sent: string | undefined, history: string | undefined): void {
    if (sent !== this.history || sent === history) return;
    this.history = history;
    if (!sent) return;
    this.epoch++;
    this.position = 0;
    this.end(this.id);
  }

  observe(history: string | undefined, position = 0): void {
    if (history === this.history) this.position = Math.max(this.position, position);
  }
}
