import {
  decodeHello,
  encodeHello,
  encodeMetadata,
  MESSAGE,
  MessageOutbox,
  MessageReader,
  NOTHING,
  SERVICE_FRAME,
} from "../../../src/services/messages.ts";
import { messagePack } from "../../../src/wire/index.ts";
import { type FuzzTarget, id, text } from "./target.ts";

/** Decoders for messages between a service's client and server. */
export const serviceTargets: readonly FuzzTarget[] = [
  { name: "service-hello", make: (chance) => encodeHello(id(chance)), decode: decodeHello },
  {
    name: "service-messages",
    make: (chance) => {
      let frame = NOTHING;
      const send = (_kind: number, payload: Uint8Array): boolean => {
        frame = payload;
        return true;
      };
      const outbox = new MessageOutbox({ queuedBytes: 0, send, flush: () => {} });
      for (let left = 1 + chance.below(5); left > 0; left--) {
        const type = chance.pick([...Object.values(MESSAGE), 200]);
        const value = chance.isOneIn(3)
          ? NOTHING
          : messagePack.encode([text(chance, 20), { count: chance.below(1_000) }]);
        const metadata = encodeMetadata({ traceparent: `00-${id(chance)}`, tracestate: text(chance, 4) });
        outbox.add(type, chance.uint32(), chance.below(20_000), value, chance.isOneIn(2) ? NOTHING : metadata);
      }
      outbox.flush();
      return frame;
    },
    decode: (bytes) => {
      const values: unknown[] = [];
      for (const message = new MessageReader(SERVICE_FRAME, bytes); message.next(); ) {
        values.push(message.metadata, message.valueBytes > 0 ? message.value() : undefined);
      }
      return values;
    },
  },
];
