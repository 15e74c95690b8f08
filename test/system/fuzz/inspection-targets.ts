import type { PeerId, UniqueId } from "../../../src/identity/index.ts";
import { readCollection, storedValue } from "../../../src/inspection/collection-schema.ts";
import { readEvents } from "../../../src/inspection/event-schema.ts";
import {
  decodeQuestion,
  decodeShown,
  encodeQuestion,
  encodeShown,
  INSPECTION_FRAMES,
  parseAnswer,
  TOPIC,
} from "../../../src/inspection/frames.ts";
import { type GroupReport, readReport, type StreamReport } from "../../../src/inspection/node-report-schema.ts";
import { readTimerList } from "../../../src/inspection/timers-schema.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { rowTargets } from "./table-targets.ts";
import { type FuzzTarget, id, text } from "./target.ts";

export const inspectionTargets: readonly FuzzTarget[] = [
  {
    name: "inspection-question",
    make: (chance) => encodeQuestion({ id: chance.number(), topic: chance.below(256), since: chance.number() }),
    decode: decodeQuestion,
  },
  {
    name: "inspection-group-proofs",
    make: (chance) => {
      const groupProofs = chance.list(3, () => chance.bytes(32));
      return encodeQuestion({ id: chance.number(), topic: TOPIC.report, since: 0, groupProofs });
    },
    decode: decodeQuestion,
  },
  {
    name: "inspection-tickets",
    make: (chance) => {
      const ticket = () => ({ class: id(chance) as UniqueId, data: chance.bytes(chance.size(200)) });
      return encodeShown({ tickets: chance.list(3, ticket), tags: texts(chance) });
    },
    decode: decodeShown,
  },
  {
    name: "inspection-read-request",
    make: (chance) =>
      encodeQuestion({
        ...{ id: chance.number(), topic: TOPIC.content, since: 0 },
        read: {
          group: id(chance) as UniqueId,
          proof: chance.bytes(chance.pick([0, 32])),
          collection: text(chance, 9),
          key: chance.pick([undefined, text(chance, 9)]),
          isCurrent: chance.isOneIn(2),
          known: chance.pick([undefined, chance.number()]),
        },
      }),
    decode: decodeQuestion,
  },
  {
    name: "inspection-content",
    make: (chance) => {
      const item = (): object => ({
        ...{ key: chance.pick([undefined, "7", text(chance, 9)]), type: chance.pick([undefined, "number", "bigint"]) },
        ...{
          position: chance.number(),
          value: chance.pick([undefined, "AQI="]),
          priority: chance.pick([undefined, -1.5]),
        },
        ...{ holders: chance.pick([undefined, [id(chance)]]), waiting: chance.pick([undefined, 3]) },
      });
      const content = { kind: text(chance, 5), position: chance.number(), size: 3, items: chance.list(3, item) };
      return Buffer.from(JSON.stringify(content));
    },
    decode: (bytes) => readCollection(parseAnswer([bytes])),
  },
  {
    name: "inspection-timers-request",
    make: (chance) => {
      const [group, proof] = [id(chance) as UniqueId, chance.bytes(chance.pick([0, 32]))];
      const timers = { group, proof, isCurrent: chance.isOneIn(2), prefix: text(chance, 9), limit: chance.number() };
      return encodeQuestion({ id: chance.number(), topic: TOPIC.timers, since: 0, timers });
    },
    decode: decodeQuestion,
  },
  {
    name: "inspection-timers",
    make: (chance) => {
      const timers = chance.list(3, () => ({ id: text(chance, 9), atMs: chance.number() }));
      return Buffer.from(JSON.stringify({ position: chance.number(), timeMs: chance.number(), count: 3, timers }));
    },
    decode: (bytes) => readTimerList(parseAnswer([bytes])),
  },
  {
    name: "inspection-stored-value",
    make: (chance) => chance.bytes(chance.size(40)),
    decode: storedValue,
  },
  ...rowTargets("inspection", INSPECTION_FRAMES),
  {
    name: "inspection-report",
    make: (chance) => Buffer.from(JSON.stringify(report(chance))),
    decode: (bytes) => readReport(parseAnswer([bytes])),
  },
  {
    name: "inspection-events",
    make: (chance) => {
      const event = (): object => ({
        ...{ atMs: chance.number(), type: text(chance, 6), group: chance.pick([undefined, id(chance)]) },
        ...{
          code: chance.pick([undefined, text(chance, 9)]),
          key: id(chance),
          leader: id(chance),
          term: chance.number(),
        },
      });
      return Buffer.from(JSON.stringify({ version: 1, events: chance.list(5, event) }));
    },
    decode: (bytes) => readEvents(parseAnswer([bytes])),
  },
];

function report(chance: FuzzRandom): object {
  const peer = (): object => ({
    id: id(chance),
    name: text(chance, 9),
    addresses: texts(chance),
    heardMs: chance.number(),
    admitted: chance.pick([undefined, { by: texts(chance), untilMs: chance.number() }]),
  });
  return {
    version: 1,
    atMs: chance.number(),
    id: id(chance),
    name: text(chance, 9),
    addresses: texts(chance),
    tags: chance.pick([undefined, texts(chance)]),
    software: text(chance, 9),
    isReady: chance.isOneIn(2),
    upMs: chance.number(),
    memoryBytes: chance.pick([undefined, chance.number()]),
    problems: chance.list(3, () => {
      const group = chance.pick([undefined, id(chance)]);
      return {
        code: text(chance, 9),
        key: text(chance, 9),
        group,
        message: text(chance, 40),
        sinceMs: chance.number(),
      };
    }),
    groups: chance.list(3, () => group(chance)),
    peers: chance.list(3, peer),
    streams: chance.list(2, () => stream(chance)),
    streamCount: chance.below(3),
    services: chance.list(2, () => ({
      ...{ name: text(chance, 9), role: chance.pick(["server", "caller"]) },
      ...{ calls: chance.number(), failed: chance.number(), inFlight: chance.number(), queued: chance.number() },
    })),
    serviceCount: chance.below(3),
    admission: {
      notAdmitted: chance.list(2, () => ({ ...peer(), isUndecided: chance.isOneIn(2), reason: text(chance, 20) })),
    },
    rotation: { secrets: 2, first: "new", isFirstProved: chance.isOneIn(2), peersWithoutFirst: [id(chance)] },
  };
}

function stream(chance: FuzzRandom): StreamReport {
  const numbers = { values: chance.number(), missed: chance.number() };
  const peer = (): StreamReport["peers"][number] => ({
    ...{ id: id(chance) as PeerId, ...numbers, queued: chance.number() },
    share: chance.pick([undefined, 0.5]),
  });
  return { name: text(chance, 9), role: "producer", ...numbers, peerCount: 2, peers: chance.list(2, peer) };
}

function group(chance: FuzzRandom): GroupReport {
  const common = { id: id(chance), state: text(chance, 9), voters: chance.below(6), votersConnected: chance.below(6) };
  if (chance.isOneIn(3)) return common;
  const voterIds = chance.list(5, () => id(chance));
  return {
    ...common,
    name: text(chance, 9),
    term: chance.number(),
    leader: id(chance),
    voterIds,
    lag: chance.number(),
    collections: chance.pick([undefined, collections(chance)]),
  };
}

function collections(chance: FuzzRandom): NonNullable<GroupReport["collections"]> {
  const [collection, number] = [text(chance, 9), chance.number()];
  const lock = {
    collection,
    holder: id(chance) as PeerId,
    holders: 1,
    token: number,
    sinceMs: number,
    waiting: number,
  };
  return {
    ...{ bytes: number, bytesMax: number, count: 1, lockCount: 1, waiting: number },
    listed: [{ name: collection, kind: "locks", entries: number }],
    locks: [lock],
  };
}

function texts(chance: FuzzRandom): readonly string[] {
  return chance.list(4, () => text(chance, 20));
}
