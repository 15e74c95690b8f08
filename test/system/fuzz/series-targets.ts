import { PAGE_BYTES, PageDecoder, PageEncoder } from "../../../src/backup/series/pages.ts";
import { decodePoint, encodePoint, type PointContent, SeriesDamage } from "../../../src/backup/series/point.ts";
import type { FuzzTarget } from "./target.ts";

const BASE_ID = "2027-01-05T14-00-00.000Z-00000000-00000000";
const ID = "2027-01-05T14-01-00.000Z-00000000-00000001";

function unlessDamaged(decode: () => unknown): unknown {
  try {
    return decode();
  } catch (error) {
    if (error instanceof SeriesDamage) return undefined;
    throw error;
  }
}

/** Adds the right digest, because nearly every input would otherwise fail on that. */
function sealed(bytes: Buffer): Buffer {
  try {
    return encodePoint(JSON.parse(bytes.toString()));
  } catch {
    return bytes;
  }
}

export const seriesTargets: readonly FuzzTarget[] = [
  {
    name: "series-pages",
    make(chance) {
      const encoder = new PageEncoder(() => !chance.isOneIn(3));
      const content = Buffer.alloc(chance.below(4 * PAGE_BYTES), chance.bytes(1 + chance.size(20)));
      return Buffer.concat([...encoder.push(content), ...encoder.end()]);
    },
    decode: (bytes) =>
      unlessDamaged(() => {
        const indexes: number[] = [];
        const decoder = new PageDecoder("pages", (index) => indexes.push(index));
        const size = 1 + (bytes.length % 61);
        for (let at = 0; at < bytes.length; at += size) decoder.push(bytes.subarray(at, at + size));
        decoder.end();
        return indexes;
      }),
  },
  {
    name: "series-manifest",
    make(chance) {
      const stored = { bytes: chance.uint32(), sha256: Buffer.from(chance.bytes(32)).toString("hex") };
      const createdAt = new Date(chance.uint32()).toISOString();
      const group = { name: "orders", kind: "database", file: "orders.sqlite", position: 1, ...stored } as const;
      const point: PointContent = {
        id: ID,
        completedAt: createdAt,
        base: chance.pick([null, { id: BASE_ID, sha256: stored.sha256 }]),
        backup: { version: 1, network: "shop", createdAt, groups: [{ ...group, incarnation: stored.sha256 }] },
        host: "host-1",
        pages: [chance.pick([null, { ...stored, isWhole: true }])],
        missing: ["jobs"],
        lastSeen: [{ group: "jobs", id: BASE_ID }],
      };
      return Buffer.from(JSON.stringify(point));
    },
    decode: (bytes) => unlessDamaged(() => decodePoint(ID, sealed(Buffer.from(bytes)))),
  },
];
