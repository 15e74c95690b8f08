import { hash, type PeerId } from "../../../src/identity/index.ts";
import { StreamDecoder } from "../../../src/streams/delivery/index.ts";
import {
  decodeAbilities,
  decodeAccept,
  decodeConsumerHello,
  decodeHelloPayload,
  encodeAbilities,
  encodeAccept,
  encodeConsumerHello,
  encodeHelloPayload,
} from "../../../src/streams/messages.ts";
import * as wire from "../../../src/wire/control-frames.ts";
import { ByteWriter, inlineMessagePack } from "../../../src/wire/index.ts";
import { type FuzzTarget, id, text } from "./target.ts";

const PRODUCER = hash("a producer") as PeerId;
const SUBSTREAM = "ab".repeat(16);
/** The number of the hello's section with the abilities of a peer. */
const ABILITIES = 16;

/** Decoders for messages between a producer and a consumer. */
export const streamTargets: readonly FuzzTarget[] = [
  {
    name: "stream-opening",
    make: (chance) =>
      encodeHelloPayload({
        stream: id(chance),
        codec: text(chance, 30),
        criteria: chance.isOneIn(2) ? undefined : chance.bytes(chance.size(200)),
      }),
    decode: decodeHelloPayload,
  },
  {
    name: "stream-hello",
    make: (chance) => {
      const criteria = chance.bytes(chance.size(200));
      const opening = {
        stream: id(chance),
        codec: text(chance, 30),
        criteria,
        criteriaForm: chance.pick([1, 2] as const),
        history: { waitedMs: chance.below(1_000_000), substream: chance.pick(["", SUBSTREAM]) },
      };
      const range = { versionMin: 1, versionMax: 1, features: 0, network: id(chance), proof: new Uint8Array(0) };
      return wire.encodeHello({ ...range, ...encodeConsumerHello(opening) });
    },
    decode: (bytes) => {
      const { payload, sections } = wire.decodeHello(bytes);
      return { ...decodeConsumerHello(payload, sections), ...decodeAbilities(sections) };
    },
  },
  {
    name: "stream-accept",
    make: (chance) => encodeAccept({ substream: SUBSTREAM, next: 1 + chance.below(1_000_000) }),
    decode: decodeAccept,
  },
  {
    name: "stream-abilities",
    make: (chance) => encodeAbilities({ valueForm: 1 + chance.below(300) }).get(ABILITIES) ?? new Uint8Array(0),
    decode: (bytes) => decodeAbilities(new Map([[ABILITIES, bytes]])),
  },
  {
    name: "stream-values",
    make: (chance) => {
      const writer = new ByteWriter().varint(1 + chance.below(300));
      for (const value of chance.list(8, () => text(chance, 60))) {
        const start = writer.u32(0).length;
        inlineMessagePack.write(writer, value);
        writer.patchU32(start - 4, writer.length - start);
      }
      return writer.finish();
    },
    decode: (bytes) => {
      const decoder = new StreamDecoder({
        from: PRODUCER,
        read: (reader, length) => {
          reader.valueForm = 2;
          return inlineMessagePack.read(reader, length);
        },
        validate: (value) => ({ ok: true, value }),
        onInvalid: "skip",
        before: undefined,
      });
      decoder.onAccept(encodeAccept({ substream: SUBSTREAM, next: 1 }));
      decoder.onValues(bytes);
      const messages: unknown[] = [];
      for (let next = decoder.next(); next !== undefined; next = decoder.next()) messages.push(next.message);
      return messages;
    },
  },
];
