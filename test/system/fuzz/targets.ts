import { deepEqual, ok } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { formatAddress, parsePeerAddress } from "../../../src/transport/index.ts";
import {
  FRAME as CARRIER_FRAME,
  decodeCarrierFrame,
  encodeId,
  encodeOpen,
  encodeRoom,
} from "../../../src/transport/multiplexer/frames.ts";
import { decodeClose, decodeHello, encodeClose, encodeHello } from "../../../src/wire/control-frames.ts";
import {
  ByteReader,
  decodeMessagePack,
  encodeFrame,
  encodeMessagePack,
  type Frame,
  FrameDecoder,
  messagePack,
} from "../../../src/wire/index.ts";
import { bootTargets } from "./boot-targets.ts";
import { collectionTargets } from "./collection-targets.ts";
import { dhtTargets } from "./dht-targets.ts";
import { discoveryTargets } from "./discovery-targets.ts";
import { exportTargets } from "./export-targets.ts";
import { fileTargets } from "./file-targets.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { groupTargets } from "./group-targets.ts";
import { imageTargets } from "./image-targets.ts";
import { inspectionTargets } from "./inspection-targets.ts";
import { mdnsTargets } from "./mdns-targets.ts";
import { outboxTargets } from "./outbox-targets.ts";
import { quoteTargets } from "./quote-targets.ts";
import { relayTargets } from "./relay-targets.ts";
import { requestTargets } from "./request-targets.ts";
import { seriesTargets } from "./series-targets.ts";
import { serviceTargets } from "./service-targets.ts";
import { storageTargets } from "./storage-targets.ts";
import { streamTargets } from "./stream-targets.ts";
import { type FuzzTarget, id, text } from "./target.ts";
import { ticketTargets } from "./ticket-targets.ts";
import { topicTargets } from "./topic-targets.ts";

const wireTargets: readonly FuzzTarget[] = [
  {
    name: "frames",
    make: (chance) => {
      const frames = chance.list(6, () =>
        encodeFrame(chance.pick([0, 1, 2, 3, 16, 17, 255]), chance.bytes(chance.size(200))),
      );
      return new Uint8Array(Buffer.concat(frames));
    },
    decode: (bytes) => {
      const decoder = new FrameDecoder(LIMITS.discoveryFrameBytesMax);
      const frames: Frame[] = [];
      // The size of the chunks depends on the bytes alone, so that one input always gives the same result.
      const size = 1 + bytes.reduce((sum, byte) => (sum * 31 + byte) % 251, bytes.length % 251);
      for (let at = 0; at < bytes.length; at += size) {
        decoder.push(bytes.subarray(at, at + size));
        for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) frames.push(frame);
      }
      return frames;
    },
  },
  {
    name: "hello",
    make: (chance) =>
      encodeHello({
        versionMin: 1 + chance.below(3),
        versionMax: 4 + chance.below(3),
        network: id(chance),
        features: chance.uint32(),
        proof: chance.bytes(chance.pick([0, 32, 256])),
        payload: chance.bytes(chance.size(300)),
        sections: new Map(chance.list(6, () => [chance.below(40), chance.bytes(chance.size(40))])),
      }),
    decode: (bytes) => {
      const hello = decodeHello(bytes);
      // A hello has exactly one encoding.
      deepEqual(encodeHello(hello), bytes);
      return hello;
    },
  },
  {
    name: "close",
    make: (chance) => encodeClose({ code: chance.below(1_000), reason: text(chance, 200) }),
    decode: decodeClose,
  },
  {
    name: "message-pack",
    make: (chance) => messagePack.encode(value(chance, 0)),
    decode: (bytes) => {
      const decoded = messagePack.decode(bytes);
      // A decoded value can be encoded again, and is not longer then. It may be shorter, since a repeated key is kept
      // once.
      ok(messagePack.encode(decoded).length <= bytes.length, "a decoded value that grows");
      return { decoded };
    },
  },
  {
    name: "message-pack-form-2",
    make: (chance) => encodeMessagePack(value(chance, 0, simpleOfForm2), 2).bytes,
    decode: (bytes) => {
      const decoded = decodeMessagePack(bytes, 2);
      ok(encodeMessagePack(decoded, 2).bytes.length <= bytes.length, "a decoded value that grows");
      return { decoded };
    },
  },
  {
    name: "carrier-frame",
    make: (chance) => {
      const [kind, payload] = chance.pick([
        [CARRIER_FRAME.open, encodeOpen(chance.uint32(), text(chance, 40))],
        [CARRIER_FRAME.room, encodeRoom(chance.uint32(), chance.uint32())],
        [CARRIER_FRAME.end, encodeId(chance.uint32())],
      ] as const);
      return Uint8Array.of(kind, ...payload);
    },
    decode: (bytes) => decodeCarrierFrame(bytes[0] ?? 0, bytes.subarray(1)),
  },
  { name: "byte-reader", make: (chance) => chance.bytes(8 + chance.size(200)), decode: readByProgram },
  {
    name: "peer-address",
    make: (chance) => {
      const host = chance.pick(["127.0.0.1", "::1", "example.org", "a_b-c.d"]);
      const address = formatAddress(host, chance.below(65_536));
      return Buffer.from(chance.isOneIn(2) ? address : `${id(chance)}@${address}`);
    },
    decode: (bytes) => parsePeerAddress(Buffer.from(bytes).toString()),
  },
];

export const TARGETS: readonly FuzzTarget[] = [
  ...wireTargets,
  ...groupTargets,
  ...outboxTargets,
  ...storageTargets,
  ...fileTargets,
  ...discoveryTargets,
  ...relayTargets,
  ...inspectionTargets,
  ...exportTargets,
  ...seriesTargets,
  ...streamTargets,
  ...serviceTargets,
  ...topicTargets,
  ...collectionTargets,
  ...ticketTargets,
  ...quoteTargets,
  ...imageTargets,
  ...mdnsTargets,
  ...dhtTargets,
  ...bootTargets,
  ...requestTargets,
];

/** Makes a random value of plain data. @param more - makes additional kinds of values */
function value(chance: FuzzRandom, depth: number, more?: (chance: FuzzRandom) => unknown): unknown {
  const simple = [
    () => chance.number(),
    () => -chance.number(),
    () => (chance.below(2 ** 32) + 1) / 2 ** chance.below(40),
    () => text(chance, 40),
    () => chance.bytes(chance.size(60)),
    () => chance.pick([null, undefined, true, false, Number.POSITIVE_INFINITY, "\ufeffmarked"]),
    () => BigInt.asIntN(64, BigInt(chance.number()) * 4_099n),
    () => new Date(chance.below(2 ** 42)),
  ];
  if (more !== undefined && chance.isOneIn(3)) return more(chance);
  if (depth >= 4 || chance.isOneIn(2)) return withoutMinusZero(chance.pick(simple)());
  const inner = (): unknown => value(chance, depth + 1, more);
  if (more !== undefined && chance.isOneIn(4)) return new Set(chance.list(8, inner));
  if (chance.isOneIn(3)) return chance.list(20, inner);
  const entries = chance.list(8, () => [text(chance, 8), inner()] as const);
  return chance.isOneIn(2) ? new Map(entries) : Object.fromEntries(entries);
}

/** Makes a value that 0.1.0 peers reject. */
function simpleOfForm2(chance: FuzzRandom): unknown {
  const half = "\ud83d";
  const bytes = chance.bytes(8 * chance.size(8));
  return chance.pick([
    () => chance.pick([-0, Number.NaN, new Date(Number.NaN), half, `${half}${text(chance, 80)}`]),
    () => BigInt(chance.number()) ** BigInt(1 + chance.below(9)) * chance.pick([1n, -1n]),
    () => ({ [`${half}${text(chance, 4)}`]: 1, "\ufeffmarked": 2 }),
    () => Object.assign([], { [chance.below(20)]: 1 }),
    () => chance.pick([bytes.buffer, new DataView(bytes.buffer), new Int16Array(bytes.buffer)]),
    () => chance.pick([Float32Array.of(chance.number(), Number.NaN), new Float64Array(3), new BigInt64Array(2)]),
  ])();
}

function withoutMinusZero(one: unknown): unknown {
  return Object.is(one, -0) ? 0 : one;
}

/** Runs a random sequence of reads. Each of the first four bytes selects one read of the bytes after them. */
function readByProgram(bytes: Uint8Array): unknown {
  const program = bytes.subarray(0, 4);
  const reader = new ByteReader(bytes.subarray(4));
  const values: unknown[] = [];
  for (const step of program) {
    const max = (step >>> 4) ** 4;
    const reads = [
      () => reader.u8(),
      () => reader.u32(),
      () => reader.bool(),
      () => reader.varint(),
      () => reader.varint(max),
      () => Array.from({ length: reader.count(LIMITS.batchCommandsMax) }, () => reader.u8()),
      () => new Array(reader.count(max, 3)),
      () => reader.bytes(max),
      () => reader.bytesCopy(max),
      () => reader.bytes(LIMITS.groupFrameBytesMax),
      () => reader.text(max),
      () => reader.text(LIMITS.groupFrameBytesMax),
      () => reader.id(),
      () => reader.fixed(max),
      () => reader.rest(),
      () => reader.end(),
    ];
    values.push(reads[step & 15]?.());
  }
  return values;
}
