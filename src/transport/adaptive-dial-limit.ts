import { type Env, type Timer, whenAborted } from "../env/index.ts";

const WIDTH_FIRST = 4;
/** A dial that no peer answers gives its place back after this time. It costs no processor time while it waits. */
const SILENT_MS = 250;
/**
 * A handshake below this time widens the window. It is less than half of the time limit of a dial. On a machine that is
 * stopped nine tenths of the time, a single handshake takes half a second.
 */
const QUICK_MS = 2_000;
/** A handshake above this time halves the window. */
const LATE_MS = 3_000;

/**
 * The running and waiting handshakes with one peer. At most `width` of them run (rounded up), unless the width was just
 * halved.
 */
interface Window {
  width: number;
  /** When the width was last halved. */
  narrowedUs: number;
  running: number;
  readonly waiting: Set<() => void>;
}

/**
 * Limits the number of handshakes with one peer that run at the same time. Quick handshakes raise the limit, and one
 * that takes too long halves it. If two slow machines began a hundred handshakes at once, all of them would time out,
 * and their work would be lost.
 */
export class DialWindows {
  readonly #env: Env;
  readonly #byPeer = new Map<string, Window>();

  constructor(env: Env) {
    this.#env = env;
  }

  /** Waits for a place in the peer's window. @throws the reason of the signal */
  async enter(peer: string, signal: AbortSignal): Promise<Place> {
    const window = this.#byPeer.get(peer) ?? { width: WIDTH_FIRST, narrowedUs: 0, running: 0, waiting: new Set() };
    this.#byPeer.set(peer, window);
    if (window.running < window.width) window.running++;
    else await waitIn(window, signal);
    return new Place(this.#env, window, () => this.#onFree(peer, window));
  }

  #onFree(peer: string, window: Window): void {
    window.running--;
    if (window.running === 0 && window.waiting.size === 0) this.#byPeer.delete(peer);
    for (const begin of [...window.waiting].slice(0, Math.max(0, Math.ceil(window.width - window.running)))) begin();
  }
}

/** The place of one dial in a peer's window. It is free again when the dial ends or when nobody answers. */
export class Place {
  readonly #env: Env;
  readonly #window: Window;
  readonly #onFree: () => void;
  #isHeld = true;
  #answeredUs: number | undefined;
  #silence: Timer | undefined;

  constructor(env: Env, window: Window, onFree: () => void) {
    this.#env = env;
    this.#window = window;
    this.#onFree = onFree;
  }

  /** Called when the dial begins, after it has waited for its turn. */
  begin(): void {
    this.#silence = this.#env.after(SILENT_MS, () => {
      // The second timer fires after pending input was read. On a busy machine the answer may have arrived already.
      this.#silence = this.#env.after(0, () => this.#free());
    });
  }

  /** Called when the peer has accepted the connection. */
  onAnswer(): void {
    this.#silence?.cancel();
    this.#answeredUs ??= this.#env.clock.monotonicUs();
  }

  /** @param isWanted - false if the caller aborted the dial. Its duration then says nothing about the peer */
  end(isWanted: boolean): void {
    this.#silence?.cancel();
    if (isWanted && this.#answeredUs !== undefined) this.#adapt(this.#answeredUs, this.#env.clock.monotonicUs());
    this.#free();
  }

  #free(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#onFree();
  }

  #adapt(answeredUs: number, nowUs: number): void {
    const window = this.#window;
    const tookMs = (nowUs - answeredUs) / 1_000;
    if (tookMs < QUICK_MS) window.width += 1 / 2;
    // A handshake that began before the window was halved must not halve it again.
    if (tookMs <= LATE_MS || answeredUs < window.narrowedUs) return;
    window.width = Math.max(1, window.width / 2);
    window.narrowedUs = nowUs;
  }
}

/** Resolves when the dial has a place. The dial is counted as running by then. */
function waitIn(window: Window, signal: AbortSignal): Promise<void> {
  const { waiting } = window;
  return new Promise((resolve, reject) => {
    const begin = (): void => {
      waiting.delete(begin);
      window.running++;
      endListening();
      resolve();
    };
    waiting.add(begin);
    const endListening = whenAborted(signal, (reason) => {
      waiting.delete(begin);
      reject(reason);
    });
  });
}
