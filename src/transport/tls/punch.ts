// TCP hole punching (RFC 5128, section 3.4). The relay tells both legs of a circuit where it sees the other one, and
// both ends connect there from their leg's port. The two messages leave the relay together, so the SYNs cross without
// a measured round trip.
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { formatAddress, type HostAndPort, isLoopback, parseAddress } from "../address.ts";
import { withDeadline } from "../dial-helpers.ts";
import { type Address, DialError } from "../types.ts";
import { plainHost } from "./connection.ts";
import { type DialerOptions, sendToken } from "./dialer.ts";
import type { TcpLeg } from "./relay-leg.ts";

/** An introduction is `host:port`, padded with spaces to this length. */
const INTRODUCTION_BYTES = 64;
/** Leaves time for two lost SYNs, and for TLS within the handshake timeout. */
const TIMEOUT_MS = 3_500;
/**
 * A router that resets an early SYN ends the connect, so it is repeated. Each keeps our own router open for a round
 * trip.
 */
const CONNECTS_MAX = 8;
const PORT_MIN = 1_024;
/** Unspecified, link-local, multicast and IPv4-mapped addresses, from which no leg comes. */
const SPECIAL_HOST = /^(0\.|169\.254\.|2(2[4-9]|[3-5]\d)\.|0*:|fe[89ab].:|ff..:)/i;

/** Runs at the relay, in place of `joinLegs`. The ends close their legs. */
export function introduceLegs({ tcp: one }: TcpLeg, { tcp: other }: TcpLeg): void {
  const addressOf = ({ remoteAddress, remotePort = 0 }: Socket): string =>
    formatAddress(plainHost(remoteAddress) ?? "", remotePort).padEnd(INTRODUCTION_BYTES);
  one.resume().write(addressOf(other));
  other.resume().write(addressOf(one));
}

/**
 * Returns a socket to the other end of the circuit, on which nothing was sent yet.
 *
 * @throws DialError; the reason of the signal
 */
export async function punchThrough(
  options: DialerOptions,
  circuit: { readonly address: Address; readonly token: Uint8Array },
  signal: AbortSignal,
): Promise<Socket> {
  // Node sets SO_REUSEADDR only on a socket that it binds. Two such sockets may share a port, unless one listens.
  const anyHost = circuit.address.startsWith("[") ? "::" : "0.0.0.0";
  const bindHost = isIP(options.bindHost ?? "") === isIP(anyHost) ? options.bindHost : anyHost;
  const leg = await sendToken({ ...options, bindHost }, circuit, signal);
  const failed = (problem: string): DialError => new DialError("unreachable", `hole punching failed: ${problem}`);
  const attempt = { env: options.env, signal, timeoutMs: TIMEOUT_MS, onTimeout: () => failed("timed out") };
  return withDeadline<Socket>(attempt, (resolve, reject) => {
    const { localAddress = anyHost, localPort = 0 } = leg;
    let tcp: Socket | undefined;
    const connect = (to: HostAndPort, left: number): void => {
      const socket = connectTcp({ ...to, localAddress, localPort, allowHalfOpen: true, noDelay: true });
      tcp = socket;
      options.sockets.add(socket);
      const onError = ({ message }: Error): void => (left > 1 ? connect(to, left - 1) : reject(failed(message)));
      socket.on("error", () => {}).once("error", onError);
      socket.once("connect", () => resolve(socket.off("error", onError)));
    };
    const onReadable = (): void => {
      const bytes: Buffer | null = leg.read(INTRODUCTION_BYTES);
      if (bytes === null) return;
      leg.off("readable", onReadable);
      const to = targetOf(bytes.toString("latin1"), isIP(anyHost));
      if (to === undefined) reject(failed("the relay named an unusable address"));
      else connect(to, CONNECTS_MAX);
    };
    leg.on("readable", onReadable);
    return () => void tcp?.destroy();
  }).finally(() => leg.destroy());
}

/**
 * Any member can be a relay, so it must not be able to aim this node at its own host, or at a system's service.
 *
 * @param family - that of the leg, 4 or 6
 * @returns undefined unless the address may be dialed
 */
export function targetOf(introduction: string, family: number): HostAndPort | undefined {
  const to = parseAddress(introduction.trim());
  if (to === undefined || isIP(to.host) !== family || to.port < PORT_MIN) return undefined;
  return isLoopback(to.host) || SPECIAL_HOST.test(to.host) ? undefined : to;
}
