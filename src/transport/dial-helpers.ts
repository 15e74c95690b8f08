import { type Env, LIMITS, whenAborted } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { type Address, DialError, type DialFailure, type PeerAddress } from "./types.ts";

/**
 * Failures from the most to the least informative. A dial that failed at several addresses reports the first of these
 * that occurred.
 */
const MOST_INFORMATIVE: readonly DialFailure[] = [
  "alpn-refused",
  "handshake-failed",
  "wrong-peer",
  "self",
  "unreachable",
];

/**
 * Tries up to `LIMITS.addressesMax` addresses in order.
 *
 * @throws one DialError for all of them; the reason of `signal`
 */
export async function dialInOrder<T>(
  peer: PeerAddress,
  selfId: PeerId,
  signal: AbortSignal,
  attempt: (address: Address) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  if (peer.id === selfId) throw new DialError("self", "this node dialed itself");
  const failures: DialError[] = [];
  for (const address of peer.addresses.slice(0, LIMITS.addressesMax)) {
    try {
      return await attempt(address);
    } catch (cause) {
      if (!(cause instanceof DialError)) throw cause;
      failures.push(cause);
    }
    signal.throwIfAborted();
  }
  throw combineFailures(failures);
}

/** @internal */
export function combineFailures(failures: readonly DialError[]): DialError {
  const [only] = failures;
  if (only === undefined) return new DialError("unreachable", "the peer has no known address");
  if (failures.length === 1) return only;
  const failure = MOST_INFORMATIVE.find((each) => failures.some((error) => error.failure === each)) ?? "unreachable";
  return new DialError(failure, failures.map((error) => error.message).join("; "), new AggregateError(failures));
}

interface Attempt {
  readonly env: Env;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  readonly onTimeout: () => DialError;
}

/**
 * Runs an operation with a deadline. The promise settles when the operation reports a result, times out or is
 * aborted. `begin` starts the operation and returns a cancel function, which is called on timeout or abort. Later
 * results are ignored.
 */
export function withDeadline<T>(
  { env, signal, timeoutMs, onTimeout }: Attempt,
  begin: (resolve: (value: T) => void, reject: (cause: unknown) => void) => () => void,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    let isOver = false;
    const settle = (): boolean => {
      if (isOver) return false;
      isOver = true;
      timer.cancel();
      endListening();
      return true;
    };
    const timer = env.after(timeoutMs, () => {
      if (!settle()) return;
      abandon();
      reject(onTimeout());
    });
    const endListening = whenAborted(signal, (reason) => {
      if (!settle()) return;
      abandon();
      reject(reason);
    });
    let abandon = (): void => {};
    try {
      abandon = begin(
        (value) => settle() && resolve(value),
        (cause) => settle() && reject(cause),
      );
    } catch (cause) {
      settle();
      reject(cause);
    }
  });
}

/**
 * True if every address refused the connection or now belongs to a different peer. An unresponsive address proves
 * nothing. Nor does a peer's loopback address, which leads to this node itself if all hosts use the same port. In a
 * network with relays, `Routes` passes such failures on only from a host where the peer has been.
 */
export function isProofOfEnd(error: unknown): boolean {
  if (!(error instanceof DialError)) return false;
  const { cause } = error;
  if (cause instanceof AggregateError) {
    const others = cause.errors.filter((one) => !(one instanceof DialError && one.failure === "self"));
    return others.length > 0 && others.every(isProofOfEnd);
  }
  return error.failure === "wrong-peer" || (cause as { code?: unknown } | undefined)?.code === "ECONNREFUSED";
}

/**
 * Narrows a failed dial to the addresses at which the peer was reached before, if those prove its exit. The other ones
 * never led to it from here, so a firewall explains their silence.
 *
 * @param failures - by numeric address
 * @param all - the failure of the whole dial
 */
export function proofOfEndAt(
  reached: readonly Address[],
  failures: ReadonlyMap<Address, unknown>,
  all: DialError,
): DialError | undefined {
  const there = [...failures].flatMap(([address, error]) => (reached.includes(address) ? [error] : []));
  if (there.length === 0 || !there.every(isProofOfEnd) || isProofOfEnd(all)) return undefined;
  return new DialError(all.failure, all.message, new AggregateError(there));
}
