import type { PeerId } from "../../src/identity/index.ts";
import { decodeMessage, encodeMessage, type RelayMessage } from "../../src/relay/messages.ts";
import { type FuzzTarget, id, text } from "./target.ts";

/** The decoder for frames between a node and its relay. The first byte is the frame's kind. */
export const relayTargets: readonly FuzzTarget[] = [
  {
    name: "relay-frame",
    make: (chance) => {
      const [number, peer, token] = [chance.uint32(), id(chance) as PeerId, chance.bytes(chance.size(64))];
      const [kind, payload] = encodeMessage(
        chance.pick<RelayMessage>([
          { type: "request", number, target: peer, isEssential: number % 2 === 0 },
          { type: "grant", number, token },
          { type: "deny", number, reason: text(chance, 60), isFull: number % 2 === 0 },
          { type: "incoming", from: peer, token },
          { type: "release" },
        ]),
      );
      return Uint8Array.of(kind, ...payload);
    },
    decode: (bytes) => decodeMessage(bytes[0] ?? 0, bytes.subarray(1)),
  },
];
