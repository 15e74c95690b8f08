import type { PeerId } from "../identity/index.ts";
import { ByteReader, ByteWriter, type Link } from "../wire/index.ts";

/** The link from a node to a relay. Unknown frame kinds are skipped, and later versions may append fields to any frame. */
export const RELAY_PROTOCOL = "mosaik/relay/1";
export const FRAME_BYTES_MAX = 1_024;
const KIND = { request: 16, grant: 17, deny: 18, incoming: 19, release: 20 } as const;
const TOKEN_BYTES_MAX = 64;
const REASON_BYTES_MAX = 256;

export type RelayMessage =
  /** To the relay: asks for a circuit to `target`. The answer repeats `number`. */
  | { readonly type: "request"; readonly number: number; readonly target: PeerId; readonly isEssential: boolean }
  | { readonly type: "grant"; readonly number: number; readonly token: Uint8Array }
  /** `isFull`: the target is connected to the relay, but a limit is reached. */
  | { readonly type: "deny"; readonly number: number; readonly reason: string; readonly isFull: boolean }
  /** To the target of a circuit. */
  | { readonly type: "incoming"; readonly from: PeerId; readonly token: Uint8Array }
  /** To the relay: close this link, unless a circuit depends on it. */
  | { readonly type: "release" };

export function send(link: Link, message: RelayMessage): void {
  link.send(...encodeMessage(message));
}

export function encodeMessage(message: RelayMessage): readonly [kind: number, payload: Uint8Array] {
  const writer = new ByteWriter(80);
  if (message.type === "request") writer.varint(message.number).id(message.target).bool(message.isEssential);
  else if (message.type === "grant") writer.varint(message.number).bytes(message.token);
  else if (message.type === "deny") writer.varint(message.number).text(message.reason).bool(message.isFull);
  else if (message.type === "incoming") writer.id(message.from).bytes(message.token);
  return [KIND[message.type], writer.finish()];
}

/** Returns undefined for an unknown kind. @throws DecodeError */
export function decodeMessage(kind: number, payload: Uint8Array): RelayMessage | undefined {
  const reader = new ByteReader(payload);
  switch (kind) {
    case KIND.request:
      return { type: "request", number: reader.varint(), target: reader.id() as PeerId, isEssential: reader.bool() };
    case KIND.grant:
      return { type: "grant", number: reader.varint(), token: reader.bytesCopy(TOKEN_BYTES_MAX) };
    case KIND.deny:
      // The reason reaches our log, so it is reduced to one line.
      return {
        type: "deny",
        number: reader.varint(),
        reason: reader.text(REASON_BYTES_MAX).replace(/\p{Cc}/gu, " "),
        isFull: reader.bool(),
      };
    case KIND.incoming:
      return { type: "incoming", from: reader.id() as PeerId, token: reader.bytesCopy(TOKEN_BYTES_MAX) };
    case KIND.release:
      return { type: "release" };
    default:
      return undefined;
  }
}
