import {
  decodeMessages,
  encodeMessages,
  readAcknowledgement,
  writeAcknowledgement,
} from "../../../src/groups/machine/outbox-codec.ts";
import { readFiringHead, writeFiringHead } from "../../../src/groups/machine/timer-firing.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, id, text } from "./target.ts";

const head = (chance: FuzzRandom) => ({ queue: text(chance, 20), received: chance.number() });
const place = (chance: FuzzRandom, origin: string) => ({ origin, position: chance.number(), part: chance.number() });

export const outboxTargets: readonly FuzzTarget[] = [
  {
    name: "outbox-acknowledgement",
    make: (chance) => {
      const writer = new ByteWriter();
      writeAcknowledgement(writer, { ...head(chance), ...place(chance, id(chance)) });
      return writer.finish();
    },
    decode: (bytes) => readAcknowledgement(new ByteReader(bytes), bytes.length),
  },
  {
    name: "outbox-messages",
    make: (chance) => {
      const origin = id(chance);
      const messages = chance.list(6, () => ({
        ...place(chance, origin),
        timeMs: chance.number(),
        value: chance.bytes(chance.size(60)),
        options: text(chance, 20),
      }));
      return encodeMessages([{ ...head(chance), messages }]).next().value as Uint8Array;
    },
    decode: decodeMessages,
  },
  {
    name: "timer-firing",
    make: (chance) => {
      const writer = new ByteWriter();
      writeFiringHead(writer, { id: text(chance, 20), atMs: chance.number(), position: chance.number() });
      return writer.finish();
    },
    decode: (bytes) => readFiringHead(new ByteReader(bytes)),
  },
];
