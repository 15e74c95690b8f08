import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { clockOf, type Env, LIMITS, Problems, Scope, silentLogger, VirtualWorld } from "../env/index.ts";
import { hashBytes, Identity, Secret, UniqueId } from "../identity/index.ts";
import { createEndpoint, type Endpoint, MemoryNetwork, type Transport } from "../transport/index.ts";
import { CLOSE, type Link, type LinkClose } from "../wire/index.ts";
import { CollectionReader } from "./collection-reader.ts";
import {
  encodeQuestion,
  exportedFor,
  INSPECTION_FRAME,
  INSPECTION_FRAMES,
  INSPECTION_PROTOCOL,
  REFUSAL,
  TOPIC,
} from "./frames.ts";
import { InspectionClient, VisitError } from "./inspection-client.ts";
import { InspectionServer, type InspectionServerOptions } from "./server/inspection-server.ts";
import type { Surveyor } from "./survey.ts";

const NETWORK = UniqueId.from("shop");
const SECRET = "a secret that is long enough";
const RANGE = { versionMin: 1, versionMax: 1, features: 0, frameBytesMax: LIMITS.inspectionFrameBytesMax };
const NO_RULE: InspectionServerOptions["admission"] = {
  isRequired: false,
  admits: () => true,
  decide: () => ({ type: "admitted", untilMs: Number.POSITIVE_INFINITY, by: [] }),
};
const never = (): AbortSignal => new AbortController().signal;

interface Bench {
  readonly env: Env;
  readonly bugs: unknown[];
  /** Moves the clock of the nodes, as if they had worked so long without a break. */
  work(ms: number): void;
  /** Starts a node that answers visitors, and returns its address. */
  node(
    tell: InspectionServerOptions["documentFor"],
    options?: { readonly secret?: string; readonly address?: string; readonly read?: InspectionServerOptions["read"] },
  ): Promise<string>;
  /** Starts a node that handles one protocol by itself. */
  other(protocol: string, onQuestion?: (link: Link, id: number) => void): Promise<string>;
  inspector(options?: {
    readonly secret?: string;
    readonly address?: string;
    readonly network?: string;
  }): InspectionClient;
  /** Opens a link without the code of a visitor, for frames that it would never send. */
  link(to: string): Promise<{
    readonly link: Link;
    readonly frames: [number, Uint8Array, number][];
    readonly closed: Promise<LinkClose>;
  }>;
}

function check(title: string, story: (bench: Bench) => Promise<void>): void {
  test(title, async () => {
    const world = new VirtualWorld({ seed: 1 });
    await world.run(async () => {
      const env = world.env("all");
      const wire = new MemoryNetwork({ conditions: {} });
      const bugs: unknown[] = [];
      const closing: (() => Promise<unknown>)[] = [];
      let count = 0;
      let busyUs = 0;
      const make = (address = `10.0.0.${++count}:1`): { identity: Identity; transport: Transport; address: string } => {
        const identity = Identity.fromSeed(hashBytes(address));
        return { identity, transport: wire.transport({ env, identity, address }), address };
      };
      const endpointOf = (address: string | undefined, secret: string): Endpoint & { address: string } => {
        const { identity, transport, address: at } = make(address);
        const secrets = secret === "" ? [] : [new Secret(secret)];
        const common = { env, selfId: identity.peerId, transport, network: NETWORK, secrets, logger: silentLogger };
        const endpoint = createEndpoint({ ...common, onBug: (cause) => bugs.push(cause) });
        closing.push(() => endpoint.close());
        return Object.assign(endpoint, { address: at });
      };
      await story({
        env,
        bugs,
        work: (ms) => void (busyUs += ms * 1_000),
        node: async (tell, { secret = SECRET, address, read = async () => [] } = {}) => {
          const endpoint = endpointOf(address, secret);
          const scope = new Scope(env, (cause) => bugs.push(cause));
          const { clock: real } = env;
          const clock = clockOf({ wallMs: () => real.wallMs(), monotonicUs: () => real.monotonicUs() + busyUs });
          const onBug = (cause: unknown): void => void bugs.push(cause);
          const gate = {
            admission: NO_RULE,
            needsProof: () => secret !== "",
            problems: new Problems(clock, silentLogger),
          };
          new InspectionServer({
            clock,
            scope,
            ...gate,
            documentFor: tell,
            awaitVerdicts: async () => {},
            read,
            recover: async () => [],
            onBug,
          }).offer(endpoint);
          await endpoint.listen();
          closing.push(() => scope.close());
          return endpoint.address;
        },
        other: async (protocol, onQuestion = () => {}) => {
          const endpoint = endpointOf(undefined, SECRET);
          const onLink = (link: Link): void =>
            link.start({ onFrame: (_, payload) => onQuestion(link, payload[0] ?? 0), onClose: () => {} });
          endpoint.handle(protocol, { ...RANGE, accept: () => ({ payload: Uint8Array.of() }), onLink });
          await endpoint.listen();
          return endpoint.address;
        },
        inspector: ({ secret = SECRET, address, network = "shop" } = {}) => {
          const secrets = secret === "" ? [] : [new Secret(secret)];
          const visitor = new InspectionClient({ env, ...make(address), network: UniqueId.from(network), secrets });
          closing.push(() => visitor.close());
          return visitor;
        },
        link: async (to) => {
          const endpoint = endpointOf(undefined, SECRET);
          endpoint.handle(INSPECTION_PROTOCOL, {
            ...RANGE,
            accept: () => ({ refuse: 1, reason: "" }),
            onLink: () => {},
          });
          const link = await endpoint.dial({ id: undefined, addresses: [to] }, INSPECTION_PROTOCOL, {
            signal: never(),
          });
          const frames: [number, Uint8Array, number][] = [];
          link.start({
            onFrame: (kind, payload) => frames.push([kind, payload.slice(), env.clock.monotonicUs()]),
            onClose: () => {},
          });
          return { link, frames, closed: link.closed };
        },
      });
      for (const close of closing.reverse()) await close();
      equal(wire.connectionCount, 0, "nothing is left");
    });
  });
}

const failure = (expected: string) => (cause: unknown) => cause instanceof VisitError && cause.failure === expected;
const sleep = (env: Env, ms: number): Promise<void> => new Promise((resolve) => void env.after(ms, resolve));

check("a visitor gets whole documents, however long, one after the other", async ({ node, inspector }) => {
  const long = "ä".repeat(200_000);
  const address = await node(({ topic, since }) => (topic === 1 ? { long } : { topic, since }));
  const visit = await inspector().visit(undefined, [address], never());
  deepEqual(await visit.ask(1), { long });
  deepEqual(await visit.ask(4, 70_000), { topic: 4, since: 70_000 });
});

check("an unanswerable question is rejected, and the node keeps running", async ({ node, inspector, bugs }) => {
  const bug = new Error("a bug");
  const address = await node(({ topic }) => {
    if (topic === 3) throw bug;
    if (topic === 2) return { text: "x".repeat(LIMITS.inspectionAnswerBytesMax) };
    return topic === 1 ? {} : undefined;
  });
  const visit = await inspector().visit(undefined, [address], never());
  await rejects(visit.ask(99), { message: new RegExp(`${REFUSAL.noAnswer} cannot answer topic 99`) });
  await rejects(visit.ask(2), { message: new RegExp(`${REFUSAL.tooLarge} the response is too large`) });
  await rejects(visit.ask(3), failure("refused"));
  deepEqual(bugs, [bug]);
  deepEqual(await visit.ask(1), {});
});

check("a secret is needed, and the right network", async ({ node, inspector }) => {
  const address = await node(() => ({}));
  const wrong = inspector({ secret: "another secret, long enough" });
  await rejects(wrong.visit(undefined, [address], never()), failure("secret"));
  await rejects(inspector({ secret: "" }).visit(undefined, [address], never()), failure("secret"));
  await rejects(inspector({ network: "stock" }).visit(undefined, [address], never()), failure("network"));
  await rejects(inspector().visit(undefined, ["10.0.0.99:1"], never()), failure("silent"));
});

check("a network without a secret is shown to its own machine only", async ({ node, inspector }) => {
  const address = await node(() => ({}), { secret: "", address: "127.0.0.1:1" });
  await rejects(inspector({ secret: "" }).visit(undefined, [address], never()), failure("refused"));
  for (const own of ["127.0.0.1:2", "127.9.9.9:2", "[::1]:2"]) {
    const visit = await inspector({ secret: "", address: own }).visit(undefined, [address], never());
    deepEqual(await visit.ask(1), {});
  }
});

check("a node that does not know the protocol cannot be asked", async ({ other, inspector }) => {
  const address = await other("mosaik/other/1");
  await rejects(inspector().visit(undefined, [address], never()), failure("cannot-be-asked"));
});

const text = (words: string): Uint8Array => new TextEncoder().encode(words);
const lies: readonly (readonly [string, (link: Link, id: number) => void])[] = [
  ["is no JSON", (link, id) => link.send(INSPECTION_FRAME.answer, Uint8Array.of(id, 1, ...text("{")))],
  ["is no text", (link, id) => link.send(INSPECTION_FRAME.answer, Uint8Array.of(id, 1, 0x22, 0xff, 0x22))],
  [
    "is for another question",
    (link, id) => link.send(INSPECTION_FRAME.answer, Uint8Array.of(id + 1, 1, ...text("{}"))),
  ],
  ["is cut", (link) => link.send(INSPECTION_FRAME.answer, Uint8Array.of())],
  [
    "never ends",
    (link, id) => {
      const piece = new Uint8Array(60_000).fill(0x20);
      piece.set([id, 0]);
      for (let bytes = 0; bytes <= LIMITS.inspectionAnswerBytesMax; bytes += piece.length - 2) {
        link.send(INSPECTION_FRAME.answer, piece);
      }
    },
  ],
];
for (const [title, lie] of lies) {
  check(`an answer that ${title} ends the visit, and nothing else`, async ({ other, inspector, bugs }) => {
    const address = await other(INSPECTION_PROTOCOL, lie);
    const one = inspector();
    const visit = await one.visit(undefined, [address], never());
    await rejects(visit.ask(1), { message: /closed the connection: 400/ });
    ok((await one.visit(undefined, [address], never())).isOpen);
    deepEqual(bugs, []);
  });
}

check("ten answers a second, however many questions come", async ({ node, link, env }) => {
  let told = 0;
  const { link: greedy, frames } = await link(await node(() => ({ told: ++told })));
  for (let id = 1; id <= 1_000; id++) greedy.send(INSPECTION_FRAME.ask, encodeQuestion({ id, topic: 1, since: 0 }));
  await sleep(env, 2_050);
  equal(told, 21);
  deepEqual(
    frames.map(([, payload]) => INSPECTION_FRAMES.answer.decode(payload).id),
    Array.from({ length: 21 }, (_, at) => at + 1),
  );
  const [first, second] = frames as [[number, Uint8Array, number], [number, Uint8Array, number]];
  ok(second[2] - first[2] >= LIMITS.inspectorIntervalMs * 1_000);
});

check("after an answer that took long, the node has ten times as long for its own work", async (bench) => {
  const { node, link, env, work } = bench;
  const address = await node(() => {
    work(300);
    return {};
  });
  const { link: greedy, frames } = await link(address);
  for (const id of [1, 2]) greedy.send(INSPECTION_FRAME.ask, encodeQuestion({ id, topic: 1, since: 0 }));
  await sleep(env, 2_900);
  equal(frames.length, 1);
  await sleep(env, 200);
  equal(frames.length, 2);
});

check("a read whose parts took long is followed by the same pause", async ({ node, link, env, work }) => {
  const read: InspectionServerOptions["read"] = async () =>
    (function* () {
      for (const part of ["[", "]"]) {
        work(150);
        yield part;
      }
    })();
  const { link: greedy, frames } = await link(await node(() => ({}), { read }));
  const question = { topic: TOPIC.content, since: 0, read: { ...REQUEST, proof: new Uint8Array(0) } };
  greedy.send(INSPECTION_FRAME.ask, encodeQuestion({ id: 1, ...question }));
  await sleep(env, 50);
  greedy.send(INSPECTION_FRAME.ask, encodeQuestion({ id: 2, ...question }));
  await sleep(env, 2_800);
  equal(frames.length, 3);
  await sleep(env, 300);
  equal(frames.length, 6);
});

check("for the ninth visitor the one goes that was silent for longest", async ({ node, inspector }) => {
  const address = await node(() => ({}));
  const visits = [];
  for (let count = 0; count < LIMITS.inspectorsMax; count++) {
    visits.push(await inspector().visit(undefined, [address], never()));
  }
  const [first, second] = visits as [
    Awaited<ReturnType<InspectionClient["visit"]>>,
    Awaited<ReturnType<InspectionClient["visit"]>>,
  ];
  await first.ask(1);
  const ninth = await inspector().visit(undefined, [address], never());
  deepEqual(await ninth.ask(1), {});
  await rejects(second.ask(1), { message: /429 too many inspection clients/ });
  deepEqual(await first.ask(1), {});
});

check("a visitor that asks nothing is closed after half a minute", async ({ node, link, env }) => {
  const { closed } = await link(await node(() => ({})));
  const sinceUs = env.clock.monotonicUs();
  equal((await closed).code, CLOSE.success);
  const seconds = (env.clock.monotonicUs() - sinceUs) / 1_000_000;
  ok(seconds >= 29 && seconds <= 31, `after ${seconds} s`);
});

check("a question that cannot be decoded ends its link alone, and unknown frames are skipped", async (bench) => {
  const { node, inspector, link, bugs } = bench;
  const address = await node(() => ({}));
  const visit = await inspector().visit(undefined, [address], never());
  const hostile = await link(address);
  hostile.link.send(200, Uint8Array.of(1, 2, 3));
  hostile.link.send(INSPECTION_FRAME.ask, Uint8Array.of(0xff));
  equal((await hostile.closed).code, CLOSE.protocolViolation);
  deepEqual(await visit.ask(1), {});
  deepEqual(bugs, []);
});

const REQUEST = { group: UniqueId.from("stock"), collection: "flags", key: "a", isCurrent: true, known: 7 } as const;

check("a read gets its request, and an answer in parts", async ({ node, inspector }) => {
  const item = { key: "a", position: 9, value: "AQI=" };
  const text = JSON.stringify({ version: 1, kind: "map", position: 9, size: 1, items: [item] });
  const asked: unknown[] = [];
  const own = new Secret("a secret of this group only");
  const read: InspectionServerOptions["read"] = async ({ link }, { proof, ...request }) => {
    asked.push(request, own.verify(link.remoteId, exportedFor(link, request.group), proof));
    return [text.slice(0, 20), text.slice(20)];
  };
  const visit = await inspector().visit(undefined, [await node(() => ({}), { read })], never());
  for (const secret of [own, undefined]) {
    const { kind, items } = await visit.read(REQUEST, secret);
    deepEqual([kind, items[0]?.key, items[0]?.value], ["map", "a", Buffer.from([1, 2])]);
  }
  deepEqual(asked, [REQUEST, true, REQUEST, false]);
});

check("a read that waits ends when its visitor goes, or asks for more", async ({ node, inspector, link, bugs }) => {
  const ended: (() => void)[] = [];
  let count = 0;
  const read: InspectionServerOptions["read"] = (_link, _request, signal) => {
    count++;
    return new Promise((_resolve, reject) => {
      signal.addEventListener("abort", () => {
        reject(signal.reason);
        ended.shift()?.();
      });
    });
  };
  const address = await node(() => ({}), { read });
  const goes = await inspector().visit(undefined, [address], never());
  const gone = new Promise<void>((resolve) => ended.push(resolve));
  const waiting = rejects(goes.read(REQUEST, undefined), failure("refused"));
  await goes.close();
  await Promise.all([gone, waiting]);

  const greedy = await link(address);
  const question = { topic: TOPIC.content, since: 0, read: { ...REQUEST, proof: new Uint8Array(0) } };
  for (const id of [1, 2]) greedy.link.send(INSPECTION_FRAME.ask, encodeQuestion({ id, ...question }));
  equal((await greedy.closed).code, CLOSE.protocolViolation);
  deepEqual([count, bugs], [2, []]);
});

check(
  "a slow answer continues while it makes progress, and a stalled one times out",
  async ({ env, other, inspector }) => {
    const pieces = ['{"version":1,"kind":"map","pos', 'ition":9,"size":0', ',"items":[]}'];
    let count = pieces.length;
    const answer = async (link: Link, id: number): Promise<void> => {
      for (const [at, piece] of pieces.slice(0, count).entries()) {
        await sleep(env, 2_000);
        link.send(INSPECTION_FRAME.answer, Uint8Array.of(id, Number(at === 2), ...Buffer.from(piece)));
      }
    };
    const address = await other(INSPECTION_PROTOCOL, (link, id) => void answer(link, id));
    const visit = await inspector().visit(undefined, [address], never());
    const report = {
      id: visit.id,
      name: "ada",
      groups: [{ id: REQUEST.group, state: "online" }],
      addresses: [],
      peers: [],
    };
    const surveyor = {
      poll: async () => ({ reports: [report], unasked: [] }),
      visitOf: () => (visit.isOpen ? visit : undefined),
    };
    const reader = new CollectionReader(env, surveyor as unknown as Surveyor, REQUEST.group, undefined);
    const request = { ...REQUEST, known: undefined };
    equal((await reader.read(request, never())).position, 9);
    count = 1;
    // The second time its link is closed.
    await rejects(reader.read(request, never()), { failure: "not-read", message: /^ada does not answer/ });
    const again = await inspector().visit(undefined, [address], never());
    const fresh = new CollectionReader(
      env,
      { ...surveyor, visitOf: () => again } as unknown as Surveyor,
      REQUEST.group,
      undefined,
    );
    await rejects(fresh.read(request, never()), { failure: "not-read", message: "ada did not answer in time" });
  },
);

check("a large read takes as long as its reader", async ({ node, link, env }) => {
  let made = 0;
  const read: InspectionServerOptions["read"] = async () =>
    (function* () {
      for (; made < 60; made++) yield "x".repeat(60_000);
    })();
  const { link: slow, frames } = await link(await node(() => ({}), { read }));
  slow.send(
    INSPECTION_FRAME.ask,
    encodeQuestion({ id: 1, topic: TOPIC.content, since: 0, read: { ...REQUEST, proof: new Uint8Array(0) } }),
  );
  slow.pause();
  await sleep(env, 2_000);
  ok(made > 0 && made < 60, `${made} parts while nobody reads`);
  slow.resume();
  await sleep(env, 2_000);
  deepEqual([made, INSPECTION_FRAMES.answer.decode(frames.at(-1)?.[1] as Uint8Array).isLast], [60, true]);
});
