import * as messages from "../../../src/topics/messages.ts";
import { ByteReader, ByteWriter } from "../../../src/wire/index.ts";
import { type FuzzTarget, id, text } from "./target.ts";

/** Decoders for messages between two nodes that have opened a topic. */
export const topicTargets: readonly FuzzTarget[] = [
  {
    name: "topic-hello",
    make: (chance) => messages.encodeTopicHello({ topic: id(chance), codec: "msgpack/1" }),
    decode: messages.decodeTopicHello,
  },
  {
    name: "topic-changes",
    make: (chance) => {
      const added = [{ id: chance.below(1_000), isPrefix: chance.below(2) === 0, name: text(chance, 40) }];
      return messages.encodeChanges({ removed: [chance.below(1_000)], added, isComplete: true });
    },
    decode: messages.decodeChanges,
  },
  {
    name: "topic-confirm",
    make: (chance) => messages.encodeConfirm({ id: chance.below(100_000), hasPublished: true }),
    decode: messages.decodeConfirm,
  },
  {
    name: "topic-sequences",
    make: (chance) => messages.encodeSequences([{ id: chance.below(1_000), sequence: chance.below(100_000) }]),
    decode: messages.decodeSequences,
  },
  {
    name: "topic-header",
    make: (chance) => {
      const targets = [{ id: chance.below(1_000), sequence: chance.below(100_000) }];
      return messages.writeHeader(new ByteWriter(), { channel: text(chance, 40), targets }).finish();
    },
    decode: (bytes) => messages.readHeader(new ByteReader(bytes)),
  },
];
