import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, VirtualWorld } from "../../../src/env/index.ts";
import { type PeerId, UniqueId, verifySignature } from "../../../src/identity/index.ts";
import { clientIdAt, isClientId, newClientId } from "../../../src/rendezvous/dht/addresses-and-ids.ts";
import { bdecode, bencode, type Encodable } from "../../../src/rendezvous/dht/bencode.ts";
import { enter, usableContacts } from "../../../src/rendezvous/dht/bootstrap-routers.ts";
import { problemOf } from "../../../src/rendezvous/dht/client.ts";
import { Neighborhood } from "../../../src/rendezvous/dht/lookup.ts";
import { decodeResponse, type Reply, signedBytesOf, targetOf } from "../../../src/rendezvous/dht/messages.ts";
import { Queries } from "../../../src/rendezvous/dht/queries.ts";
import {
  type DhtRecord,
  decodeRecord,
  encodeRecord,
  fittingAddresses,
  SlotKeys,
} from "../../../src/rendezvous/dht/records.ts";
import type { DatagramOptions, HostAndPort } from "../../../src/transport/index.ts";
import { DecodeError } from "../../../src/wire/index.ts";
import { compactContacts } from "../../sim/stories/simulated-dht.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const ID = new Uint8Array(20).fill(1);
const ROUTER = { host: "198.51.100.1", port: 6_881 };

test("bencode rejects malformed input", () => {
  const deep = `${"l".repeat(1_000)}${"e".repeat(1_000)}`;
  const texts = ["", "l-3:e", "l", "d1:a", "99999999999:a", "2:a", "01:a", "i-0e", "ie", "i1.5e", "di1ei1ee", "i1ei1e"];
  for (const text of [...texts, deep, "d1:ai1e1:ai2ee", `i${"9".repeat(30)}e`])
    throws(() => bdecode(Buffer.from(text)), DecodeError, text);
});

test("bencode sorts keys, and treats `__proto__` as an ordinary one", () => {
  equal(Buffer.from(bencode({ b: -1, c: undefined, a: { "": "xy" } })).toString(), "d1:ad0:2:xye1:bi-1ee");
  deepEqual(bdecode(Buffer.from("d9:__proto__li7eee")), new Map([["__proto__", [7]]]));
});

test("targets and signed bytes match the test vector of BEP 44", () => {
  const key = "77ff84905a91936367c01360803104f92432fcd904a43511876df5cdf3e7e548" as PeerId;
  const signature =
    "305ac8aeb6c9c151fa120f120ea2cfb923564e11552d06a5d856091e5e853cff1260d3f39e4999684aa92eb73ffd136e6f4f3ecbfda0ce53a1608ecd7ae21f01";
  const bytes = signedBytesOf({ sequence: 1, value: Buffer.from("Hello World!") });
  equal(Buffer.from(bytes).toString(), "3:seqi1e1:v12:Hello World!");
  ok(verifySignature(key, bytes, Buffer.from(signature, "hex")));
  equal(hex(targetOf(UniqueId.toBytes(key))), "4a533d47ec9c7d95b1ad75f576cffc641853b750");
});

test("a reply is cut to 16 contacts, and an oversized packet is rejected", () => {
  const packet = (count: number) => bencode({ t: "a", y: "r", r: { id: ID, nodes: new Uint8Array(26 * count + 3) } });
  const { reply } = decodeResponse(packet(50));
  equal(reply !== "error" && reply.contacts.length, 16);
  throws(() => decodeResponse(packet(100)), DecodeError);
});

const KEY = new Uint8Array(32).fill(7);
const RECORD: DhtRecord = {
  peer: "ab".repeat(32) as PeerId,
  version: 1_767_225_600_001,
  wallMs: 1_767_225_600_000,
  isRelay: true,
  isWithdrawn: false,
  addresses: ["192.0.2.1:7000", "[2001:db8::1]:7000"],
};
/** Written by 0.3.0 into slot 3, with sequence number 5. Never change these bytes. */
const RECORDED = {
  target: "5dac07c2a00e4a0441ef980b2122728ae684bf13",
  value:
    "0000000000000000000000005bb62daf3f08c4039472c23c77e6f79fc310610e1a8816856d8ad1b159a95ba766bd2883fcd819e618756eaec5854df10e6aa69510199d6d710883ac500ef2e4a9c91ce49fab4cb80f5c07f15e3a3e210228d6b619c146f6121c4d3a679d1f2d",
};

test("a record of 0.3.0 is found at the same target, and opens only with its key, slot and sequence number", () => {
  const keys = new SlotKeys(KEY, 3);
  const item = { sequence: 5, value: Buffer.from(RECORDED.value, "hex") };
  equal(hex(keys.target), RECORDED.target);
  deepEqual(keys.open(item), RECORD);
  equal(hex(keys.seal(RECORD, 5, { bytes: (length) => new Uint8Array(length) }).value), RECORDED.value);
  equal(keys.open({ ...item, sequence: 6 }), undefined);
  equal(new SlotKeys(KEY, 4).open(item), undefined);
  equal(new SlotKeys(new Uint8Array(32), 3).open(item), undefined);
});

test("a record may have further fields and other kinds of addresses", () => {
  const bytes = encodeRecord({ ...RECORD, addresses: ["quic://later", "192.0.2.1:0", ...RECORD.addresses] });
  deepEqual(decodeRecord(Uint8Array.of(...bytes, 1, 2, 3)), RECORD);
});

test("a record fits into 1,000 bytes with addresses of any length", () => {
  const keys = new SlotKeys(KEY, 0);
  for (const length of [10, 109, 110, 111, 223, 253]) {
    const addresses = fittingAddresses(Array.from({ length: 32 }, () => `${"a".repeat(length)}:7000`));
    const record = { ...RECORD, version: 2 ** 52, wallMs: 2 ** 52, addresses };
    ok(addresses.length >= 3 && addresses.length <= 8);
    ok(bencode(keys.seal(record, 1, new SeededRandom(1)).value).length <= 1_000);
  }
});

/** Queries on a fake socket. `answer` returns the fields of the reply to each packet. */
async function withQueries(
  answer: (to: HostAndPort) => Record<string, Encodable> | undefined,
  play: (context: {
    queries: Queries;
    world: VirtualWorld;
    sent: { to: HostAndPort; t: Uint8Array; atMs: number }[];
    receive: DatagramOptions["onPacket"];
  }) => Promise<void>,
): Promise<void> {
  const world = new VirtualWorld({ seed: FIRST_SEED });
  const env = world.env("ada");
  const sent: Parameters<typeof play>[0]["sent"] = [];
  let receive: DatagramOptions["onPacket"] = () => {};
  const send = (packet: Uint8Array, to: HostAndPort): void => {
    const t = (bdecode(packet) as Map<string, Uint8Array>).get("t") as Uint8Array;
    sent.push({ to, t, atMs: world.nowUs / 1_000 });
    const r = answer(to);
    if (r !== undefined) env.after(1, () => receive(bencode({ t, y: "r", r }), to));
  };
  const open = async ({ onPacket }: DatagramOptions) => {
    receive = onPacket;
    return { send, close: async () => {} };
  };
  const queries = new Queries(env, { interfaces: () => [], open }, (cause) => world.fail(cause));
  await world.run(async () => {
    await queries.open();
    await play({ queries, world, sent, receive });
  });
}

test("a reply counts only from the address that was asked, with its transaction id", () =>
  withQueries(
    () => undefined,
    async ({ queries, sent, receive }) => {
      const outcome = queries.ask(ROUTER, { method: "get", target: ID });
      const t = sent[0]?.t;
      receive(bencode({ t, y: "r", r: { id: ID } }), { ...ROUTER, port: 6_882 });
      receive(bencode({ t, y: "r", r: { id: ID } }), { ...ROUTER, host: "198.51.100.2" });
      receive(bencode({ t: "abcd", y: "r", r: { id: ID } }), ROUTER);
      receive(bencode({ t, y: "q", q: "ping", a: { id: ID } }), ROUTER);
      equal(await outcome, "timeout");
      deepEqual(
        sent.map((one) => [one.t, one.atMs]),
        [
          [t, 0],
          [t, 1_000],
        ],
      );
    },
  ));

test("queries leave at 100 per second after a burst", () =>
  withQueries(
    () => ({ id: ID }),
    async ({ queries, sent }) => {
      await Promise.all(
        Array.from({ length: 264 }, (_, port) => queries.ask({ ...ROUTER, port }, { method: "get", target: ID })),
      );
      deepEqual([sent[63]?.atMs, sent[163]?.atMs, sent[263]?.atMs], [0, 1_000, 2_000]);
    },
  ));

test("private and loopback contacts are used only with such a router, and some contacts never", async () => {
  const hosts = ["203.0.113.1", "10.0.0.1", "100.64.0.1", "172.31.0.1", "192.168.0.1", "127.0.0.2"];
  const never = ["0.0.0.0", "169.254.0.1", "224.0.0.251", "255.255.255.255"];
  const nodes = compactContacts([
    ...[...hosts, ...never].map((host) => ({ id: ID, host, port: 1 })),
    { id: ID, host: "203.0.113.2", port: 0 },
    { id: newClientId(new SeededRandom(1)), host: "203.0.113.3", port: 1 },
  ]);
  await withQueries(
    () => ({ id: ID, nodes }),
    async ({ queries }) => {
      const contactsWith = async (router: string): Promise<readonly string[]> => {
        const item = { kind: "dht", text: "", routers: [router], hasPublicRouters: false } as const;
        const { contacts } = await enter(
          { item, resolve: async (one) => [one] },
          queries,
          new AbortController().signal,
        );
        return contacts.slice(1).map(({ host }) => host);
      };
      deepEqual(await contactsWith("198.51.100.1:6881"), hosts.slice(0, 1));
      deepEqual(await contactsWith("10.9.9.9:6881"), hosts.slice(0, 5));
      deepEqual(await contactsWith("127.0.0.1:6881"), hosts);
      deepEqual(await contactsWith("224.0.0.1:6881"), []);
    },
  );
});

test("only one port of a public host is used, unless a configured router vouches for the host", () => {
  const reply = { contacts: [1, 2].map((port) => ({ id: ID, host: "203.0.113.1", port })) } as unknown as Reply;
  const portsWith = (...hosts: string[]): readonly number[] =>
    usableContacts(reply, { ranges: new Set(["public"]), routerHosts: new Set(hosts) }).map(({ port }) => port);
  deepEqual([portsWith("198.51.100.1"), portsWith("203.0.113.1")], [[1], [1, 2]]);
});

test("a lookup that is led to ever closer nodes stops after 128 queries, and is incomplete", async () => {
  let count = 0;
  const closer = () => {
    const id = Buffer.alloc(20);
    id.writeUInt32BE(1_000_000 - ++count);
    return { id, host: "10.0.0.1", port: count };
  };
  await withQueries(
    () => ({ id: ID, token: "t", nodes: compactContacts([closer(), closer()]) }),
    async ({ queries, world, sent }) => {
      const entrance = {
        contacts: [closer()],
        ranges: new Set(["private"] as const),
        routerHosts: new Set<string>(),
        isPublic: false,
      };
      const { isComplete } = await new Neighborhood(new Uint8Array(20)).lookUp({
        ...{ queries, clock: world.env("ada").clock, signal: new AbortController().signal, onItem: () => {} },
        entrance: { ...entrance, routers: [], routerCount: 1, answerCount: 1 },
      });
      deepEqual([isComplete, sent.length], [false, 128]);
    },
  );
});

test("a read is incomplete if most of the closest nodes are silent, even if each lookup has reached 8", () => {
  const holders = Array.from({ length: 8 }, () => ({ ...ROUTER, id: ID, token: ID, item: undefined }));
  const isComplete = (isPublic: boolean, ...counts: readonly number[]): boolean => {
    const slots = counts.map((missing, slot) => ({ slot, holders, missing, quorum: 5, isComplete: true }));
    const entrance = {
      contacts: [],
      routers: [],
      ranges: new Set([]),
      routerHosts: new Set([]),
      isPublic,
      routerCount: 1,
      answerCount: 1,
    };
    return (
      problemOf(
        entrance,
        slots.map((slot) => ({ ...slot, entries: new Set() })),
      ) === undefined
    );
  };
  deepEqual([isComplete(false, 1, 15), isComplete(false, 2, 15)], [true, false]);
  deepEqual([isComplete(true, 9, 15), isComplete(true, 10, 15)], [true, false]);
});

test("client ids match the test vectors of BEP 42, and keep the mark that 0.3.0 looks for", () => {
  for (const [host, last, prefix] of [
    ["124.31.75.21", 1, 0x5fbfbf],
    ["21.75.31.124", 86, 0x5a3ce9],
    ["65.23.51.170", 22, 0xa5d432],
  ] as const) {
    const random = Object.assign(new SeededRandom(1), {
      bytes: (length: number) => new Uint8Array(length).fill(last ^ 0x6b),
    });
    const id = Buffer.from(clientIdAt(newClientId(random), host));
    deepEqual([id.readUIntBE(0, 3) >> 3, id[19], isClientId(id)], [prefix >> 3, last, true]);
  }
});
