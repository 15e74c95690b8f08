import { type Env, whenAborted } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { DialError } from "../transport/index.ts";
import type { Link } from "../wire/index.ts";

/**
 * Limits for the dials to one peer at the same time. A peer accepts 128 handshakes at a time from one address, and
 * drops the others.
 */
const DIALS = { first: 16, min: 2, max: 64 } as const;
/**
 * A dial that takes longer shows that there are too many at once. Handshakes cost processor time at both ends, and each
 * must end within five seconds.
 */
const QUICK_MS = 1_000;
/** A 0.1.0 peer accepts 512 connections from one address. Groups and discovery need some of them. */
const RELEASED_LINKS_MAX = 448;

type DialledLink = Pick<Link, "remoteSections" | "closed">;

/** The dials and links of this node to one peer. */
interface PeerDials {
  dialling: number;
  /** The current limit for `dialling`. */
  dialsMax: number;
  /** Open links. */
  links: number;
  /** Whether the peer runs 0.1.0, whose hellos have no sections. */
  isReleased: boolean;
  /** First come, first served. */
  readonly waiting: Set<() => void>;
}

/**
 * Limits how many consumers of this node dial the same peer at once, since a process may have a thousand of them. On a
 * busy processor too many dials at once all time out, and each failure doubles the wait for the next try. So the limit
 * rises while dials are quick, and falls when they are slow or fail.
 */
export class ConnectionCap {
  readonly #clock: Env["clock"];
  readonly #lines = new Map<PeerId, PeerDials>();
  readonly #onFull: (id: PeerId) => void;

  /**
   * @param onFull - called when a 0.1.0 peer has reached its limit of connections. More consumers wait until a
   * link to it ends
   */
  constructor(clock: Env["clock"], onFull: (id: PeerId) => void) {
    this.#clock = clock;
    this.#onFull = onFull;
  }

  /** Dials when it is this consumer's turn. @throws what `dial` throws, the reason of `signal` */
  async run<L extends DialledLink>(id: PeerId, signal: AbortSignal, dial: () => Promise<L>): Promise<L> {
    const line = this.#lines.get(id) ?? {
      dialling: 0,
      dialsMax: DIALS.first,
      links: 0,
      isReleased: false,
      waiting: new Set(),
    };
    this.#lines.set(id, line);
    if (hasRoom(line)) line.dialling++;
    else await turnOf(line, signal);
    const startUs = this.#clock.monotonicUs();
    try {
      const link = await dial();
      const isQuick = this.#clock.monotonicUs() - startUs < QUICK_MS * 1_000;
      line.dialsMax = isQuick ? Math.min(DIALS.max, line.dialsMax + 1) : Math.max(DIALS.min, line.dialsMax - 1);
      this.#onLink(id, line, link);
      return link;
    } catch (cause) {
      // Only a failed dial is a sign of load. A refusal was quick, and an aborted dial tells nothing.
      if (cause instanceof DialError) line.dialsMax = Math.max(DIALS.min, Math.floor(line.dialsMax / 2));
      throw cause;
    } finally {
      line.dialling--;
      this.#next(id, line);
    }
  }

  #onLink(id: PeerId, line: PeerDials, { remoteSections, closed }: DialledLink): void {
    line.links++;
    line.isReleased = remoteSections.size === 0;
    if (line.isReleased && line.links === RELEASED_LINKS_MAX) this.#onFull(id);
    void closed.then(() => {
      line.links--;
      this.#next(id, line);
    });
  }

  #next(id: PeerId, line: PeerDials): void {
    for (const begin of line.waiting) {
      if (!hasRoom(line)) return;
      line.dialling++;
      begin();
    }
    if (line.dialling === 0 && line.links === 0) this.#lines.delete(id);
  }
}

function hasRoom({ dialling, dialsMax, links, isReleased }: PeerDials): boolean {
  return dialling < dialsMax && (!isReleased || dialling + links < RELEASED_LINKS_MAX);
}

function turnOf({ waiting }: PeerDials, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    const begin = (): void => {
      waiting.delete(begin);
      endListening();
      resolve();
    };
    const endListening = whenAborted(signal, (reason) => {
      waiting.delete(begin);
      reject(reason);
    });
    waiting.add(begin);
  });
}
