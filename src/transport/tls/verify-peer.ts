import type { TLSSocket } from "node:tls";
import type { PeerId } from "../../identity/index.ts";
import type { DialFailure, Protocol } from "../types.ts";
import { peerIdOf } from "./certificate.ts";

/** The peer's id and protocol, or why the connection is rejected. */
export type PeerCheck =
  | { readonly ok: true; readonly peerId: PeerId; readonly protocol: Protocol }
  | { readonly ok: false; readonly failure: DialFailure; readonly problem: string };

/**
 * Checks the peer after a TLS handshake, on both ends. TLS itself accepts a client without ALPN, without a certificate,
 * or with a key of another kind, so all of this is checked here.
 */
export function checkPeer(socket: TLSSocket, protocols: readonly Protocol[], selfId: PeerId): PeerCheck {
  if (socket.getProtocol() !== "TLSv1.3") return refuse("handshake-failed", "the peer does not use TLS 1.3");
  if (socket.isSessionReused())
    return refuse("handshake-failed", "the peer resumed a TLS session, which does not prove its key");
  const protocol = socket.alpnProtocol;
  if (typeof protocol !== "string" || !protocols.includes(protocol))
    return refuse("alpn-refused", "no common protocol");
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return refuse("handshake-failed", "the peer sent no certificate");
  const peerId = peerIdOf(certificate);
  if (peerId === undefined) return refuse("handshake-failed", "the certificate's key is not Ed25519");
  if (peerId === selfId) return refuse("self", "this node dialed itself");
  return { ok: true, peerId, protocol };
}

function refuse(failure: DialFailure, problem: string): PeerCheck {
  return { ok: false, failure, problem };
}
