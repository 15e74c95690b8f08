import { ok } from "node:assert/strict";
import { hashBytes } from "../../../src/identity/index.ts";
import { decodePacket, encodeQuery, encodeResponse } from "../../../src/rendezvous/mdns/packets.ts";
import { ServiceRecords } from "../../../src/rendezvous/mdns/records.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, IDENTITIES } from "./target.ts";

const service = new ServiceRecords(hashBytes("mdns"));
const INSTANCES = IDENTITIES.map(({ peerId }, place) => ({ id: peerId, host: `10.0.0.${place}`, port: 7_000 + place }));

/** A query whose names point at earlier ones. `dns-packet` never compresses what it encodes. */
function compressedQuery(chance: FuzzRandom): Uint8Array {
  const bytes = [...encodeQuery(service.question)];
  const starts = [12];
  for (let left = chance.size(200); left > 0; left--) {
    const target = chance.pick(starts);
    starts.push(bytes.length);
    bytes.push(...(chance.isOneIn(2) ? [1, 97] : []), 0xc0 | (target >> 8), target & 0xff, 0, 12, 0, 1);
  }
  return Uint8Array.from(bytes).fill(starts.length, 5, 6);
}

/** The guard, `dns-packet` and the check of the keyed hash together. */
export const mdnsTargets: readonly FuzzTarget[] = [
  {
    name: "mdns-packet",
    make: (chance) =>
      chance.isOneIn(3)
        ? compressedQuery(chance)
        : encodeResponse({ answers: chance.list(3, () => service.recordsOf(chance.pick(INSTANCES))).flat() }),
    decode: (bytes) => {
      const packet = decodePacket(bytes);
      for (const { id, host, port } of service.instancesIn(packet?.records ?? [])) {
        const isAnnounced = INSTANCES.some((one) => one.id === id && one.host === host && one.port === port);
        ok(isAnnounced, "an instance that no node announced");
      }
      return packet;
    },
  },
];
