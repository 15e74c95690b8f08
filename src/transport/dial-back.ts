import type { Env } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { withDeadline } from "./dial-helpers.ts";
import { type Address, type Connection, DialError, type Protocol, type Transport } from "./types.ts";

/** Time limit for TCP and TLS together. It leaves time for one lost SYN, which is sent again after one second. */
const TIMEOUT_MS = 3_000;
/**
 * Addresses that are tried for one name. The peer that asks for the dial chooses the name, so one name must not cause
 * many connections.
 */
const HOSTS_MAX = 2;

interface DialBackTarget {
  readonly id: PeerId;
  readonly address: Address;
  readonly protocol: Protocol;
  readonly signal: AbortSignal;
  readonly onAnswer: () => void;
  /** Receives the numeric address at which the peer proved its id. */
  readonly onProved?: (address: Address) => void;
}

/**
 * Checks whether a peer can prove its id at an address. Closes the connection after the TLS handshake.
 *
 * @returns undefined if the connection was accepted and then closed, which can mean a busy peer, a peer at its limit,
 * or a different application
 * @throws the reason of the signal
 */
export async function provesIdAt(
  { env, transport }: { readonly env: Env; readonly transport: Transport },
  { id, address, protocol, signal, onAnswer, onProved }: DialBackTarget,
): Promise<boolean | undefined> {
  let isTaken = false;
  const onTaken = (): void => {
    isTaken = true;
    onAnswer();
  };
  const onTimeout = (): DialError =>
    new DialError(isTaken ? "handshake-failed" : "unreachable", "connection timed out");
  try {
    const connection = await withDeadline<Connection>(
      { env, signal, timeoutMs: TIMEOUT_MS, onTimeout },
      (resolve, reject) => {
        const controller = new AbortController();
        const options = { signal: controller.signal, onAnswer: onTaken };
        const dial = async (): Promise<void> => {
          const found = await transport.resolve(address, controller.signal);
          const connection = await transport.dial({ id, addresses: found.slice(0, HOSTS_MAX) }, protocol, options);
          if (controller.signal.aborted) connection.destroy();
          else resolve(connection);
        };
        dial().catch(reject);
        return () => controller.abort(onTimeout());
      },
    );
    onProved?.(connection.remoteAddress);
    connection.destroy();
    return true;
  } catch (cause) {
    if (!(cause instanceof DialError) || signal.aborted) throw cause;
    return cause.failure === "handshake-failed" ? undefined : false;
  }
}
