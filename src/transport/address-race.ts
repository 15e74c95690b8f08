import { type Env, LIMITS, type Timer, whenAborted } from "../env/index.ts";
import { combineFailures } from "./dial-helpers.ts";
import { type Address, DialError } from "./types.ts";

/** Delay before the next address is tried in parallel with an unresponsive one (RFC 8305, section 5). */
const HEAD_START_MS = 250;
/**
 * The next address is tried after this time if a peer has accepted the connection. On a busy host the handshake
 * takes a while, and a second handshake would slow both down.
 */
const HANDSHAKE_HEAD_START_MS = 1_500;
const ATTEMPTS_AT_ONCE_MAX = 8;

export interface AddressRaceInit<T> {
  readonly env: Env;
  /** Addresses as `host:port`, in the order in which to try them. */
  readonly addresses: readonly Address[];
  readonly signal: AbortSignal;
  /** Resolves names, as `Transport.resolve`. The promise must settle. */
  readonly resolve: (address: Address, signal: AbortSignal) => Promise<readonly Address[]>;
  /**
   * Opens a connection to one address. The promise must settle, soon after `signal` aborts.
   *
   * @param onAnswer - must be called when a peer has accepted the connection
   */
  readonly attempt: (address: Address, signal: AbortSignal, onAnswer: () => void) => Promise<T>;
  /** True for a failure that trying another address cannot fix. */
  readonly isFinal: (cause: unknown) => boolean;
  /** Receives a connection that succeeded after another one had won. */
  readonly discard: (late: T) => void;
}

/**
 * Opens one connection to a peer that has several addresses (RFC 8305). The next address is tried 250 ms after the one
 * before it, or immediately when an attempt fails. The first attempt that succeeds wins, and the others are aborted.
 */
export function raceAddresses<T>(init: AddressRaceInit<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    new AddressRace(init, resolve, reject).begin();
  });
}

class AddressRace<T> {
  readonly #init: AddressRaceInit<T>;
  readonly #resolve: (winner: T) => void;
  readonly #reject: (cause: unknown) => void;
  readonly #seen = new Set<Address>();
  readonly #waiting: Address[] = [];
  readonly #running = new Set<AbortController>();
  readonly #failures: unknown[] = [];
  #lookups = 0;
  #timer: Timer | undefined;
  #isOver = false;
  #endListening: () => void = () => {};

  constructor(init: AddressRaceInit<T>, resolve: (winner: T) => void, reject: (cause: unknown) => void) {
    this.#init = init;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  begin(): void {
    const { addresses, signal } = this.#init;
    signal.throwIfAborted();
    this.#endListening = whenAborted(signal, (reason) => this.#endRace(() => this.#reject(reason)));
    for (const address of familiesInTurn(addresses).slice(0, LIMITS.addressesMax)) this.#resolveHost(address);
    this.#failIfExhausted();
  }

  #resolveHost(address: Address): void {
    const controller = new AbortController();
    this.#running.add(controller);
    this.#lookups++;
    const over = (): boolean => {
      this.#lookups--;
      this.#running.delete(controller);
      return this.#isOver;
    };
    this.#init.resolve(address, controller.signal).then(
      (found) => {
        if (over()) return;
        for (const one of found.slice(0, LIMITS.addressesMax)) {
          if (!this.#seen.has(one)) this.#waiting.push(one);
          this.#seen.add(one);
        }
        if (this.#timer === undefined) this.#tryNextAddress();
      },
      (cause: unknown) => {
        if (!over()) this.#onAttemptFailed(cause);
      },
    );
  }

  /** Tries the next address, if the number of attempts allows it. */
  #tryNextAddress(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#running.size - this.#lookups < ATTEMPTS_AT_ONCE_MAX) {
      const address = this.#waiting.shift();
      if (address !== undefined) this.#tryAddress(address);
    }
    this.#failIfExhausted();
  }

  #tryAddress(address: Address): void {
    const controller = new AbortController();
    this.#running.add(controller);
    this.#scheduleNextAddress(HEAD_START_MS);
    const onAnswer = (): void => {
      if (!this.#isOver && this.#running.has(controller)) this.#scheduleNextAddress(HANDSHAKE_HEAD_START_MS);
    };
    this.#init.attempt(address, controller.signal, onAnswer).then(
      (winner) => {
        if (this.#isOver) return this.#init.discard(winner);
        this.#running.delete(controller);
        this.#endRace(() => this.#resolve(winner));
      },
      (cause: unknown) => {
        this.#running.delete(controller);
        if (!this.#isOver) this.#onAttemptFailed(cause);
      },
    );
  }

  #scheduleNextAddress(delayMs: number): void {
    const { env } = this.#init;
    this.#timer?.cancel();
    this.#timer = env.after(delayMs, () => {
      // The second timer fires after pending input was read. On a busy host the answer may have arrived already.
      this.#timer = env.after(0, () => this.#tryNextAddress());
    });
  }

  #onAttemptFailed(cause: unknown): void {
    if (this.#init.isFinal(cause)) return this.#endRace(() => this.#reject(cause));
    this.#failures.push(cause);
    this.#tryNextAddress();
  }

  /** Fails the race if no attempt runs and no address is left. */
  #failIfExhausted(): void {
    if (this.#isOver || this.#running.size > 0 || this.#waiting.length > 0) return;
    const report = this.#failures.find((cause) => !(cause instanceof DialError));
    const failures = this.#failures.filter((cause) => cause instanceof DialError);
    this.#endRace(() => this.#reject(report ?? combineFailures(failures)));
  }

  #endRace(notify: () => void): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#endListening();
    for (const controller of this.#running)
      controller.abort(new DialError("unreachable", "another address connected first"));
    notify();
  }
}

/**
 * Interleaves IPv6 and IPv4 addresses, so that a family without a route costs one attempt only (RFC 8305, section
 * 4). The order within each family stays.
 */
function familiesInTurn(addresses: readonly Address[]): readonly Address[] {
  const isSix = (address: Address): boolean => address.startsWith("[");
  const [first] = addresses;
  if (first === undefined) return [];
  const same = addresses.filter((address) => isSix(address) === isSix(first));
  const other = addresses.filter((address) => isSix(address) !== isSix(first));
  return same.flatMap((address, i) => [address, ...other.slice(i, i + 1)]).concat(other.slice(same.length));
}
