import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import dnsPacket, { type Answer, type DecodedPacket } from "dns-packet";
import { LIMITS, silentLogger, VirtualWorld } from "../../env/index.ts";
import { hash, hashBytes, type PeerId } from "../../identity/index.ts";
import { type Datagrams, type HostInterface, MemoryDatagrams } from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { startSearch } from "./index.ts";
import { encodeQuery, encodeResponse } from "./packets.ts";
import { ServiceRecords } from "./records.ts";
import { GROUP } from "./responder.ts";

const KEY = hashBytes("key");
const service = new ServiceRecords(KEY);
const idOf = (name: string): PeerId => hash(name) as PeerId;
const on = (...hosts: readonly string[]): HostInterface[] => hosts.map((address) => ({ address, prefixBits: 24 }));
const recordsOf = (name: string, host: string): Answer[] => [
  ...service.recordsOf({ id: idOf(name), host, port: 7_000 }),
];

/** Searches without nodes, on simulated LANs. */
class Lan {
  readonly world = new VirtualWorld({ seed: 1 });
  readonly wire = new MemoryDatagrams(() => 200);

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.env("test").after(ms, resolve));
  }

  /** Starts the search of a node that listens on all of `interfaces`. */
  start(name: string, interfaces: readonly HostInterface[], more: Partial<SearchOptions> = {}) {
    const env = this.world.env(name);
    return startSearch({
      env,
      logger: silentLogger,
      network: hash("network"),
      item: { kind: "mdns", text: "mdns", routers: [], hasPublicRouters: false },
      key: KEY,
      datagrams: this.wire.of({ env, interfaces: () => interfaces }),
      announcement: listening(name, () => interfaces.map(({ address }) => `${address}:7000`)),
      resolve: async () => [],
      onChange: () => {},
      onBug: (cause) => this.world.fail(cause),
      ...more,
    });
  }

  /**
   * UDP whose sockets on the last interface lose or fail their sends while `faultOf` says so. It gets the socket's
   * number.
   */
  faulty(interfaces: readonly HostInterface[], faultOf: (socket: number) => Error | "lost" | undefined): Datagrams {
    const working = this.wire.of({ env: this.world.env("faulty"), interfaces: () => interfaces });
    let count = 0;
    return {
      ...working,
      open: async (options) => {
        const socket = await working.open(options);
        if (options.multicast?.via !== interfaces.at(-1)?.address) return socket;
        const number = count++;
        return {
          ...socket,
          send: (bytes, to, onError) => {
            const fault = faultOf(number);
            if (fault === undefined) socket.send(bytes, to);
            else if (fault !== "lost") onError?.(fault);
          },
        };
      },
    };
  }

  /** A socket of another program, which records what other hosts send. */
  async socket(host: string, { isMulticast = true } = {}) {
    const heard: (DecodedPacket & { atMs: number; bytes: number })[] = [];
    const socket = await this.wire.of({ env: this.world.env(host), interfaces: () => on(host) }).open({
      ...(isMulticast && { multicast: { group: GROUP, via: host } }),
      onPacket: (bytes, from) => {
        const packet = dnsPacket.decode(Buffer.from(bytes));
        if (from.host !== host) heard.push({ ...packet, atMs: this.world.nowUs / 1_000, bytes: bytes.length });
      },
    });
    return { heard, send: (bytes: Uint8Array, to = GROUP) => socket.send(bytes, to) };
  }
}

function listening(name: string, addresses: () => readonly string[]): SearchOptions["announcement"] {
  return () => ({ id: idOf(name), addresses: [], localAddresses: addresses(), isRelay: false });
}

function lanTest(title: string, body: (lan: Lan) => Promise<void>): void {
  test(title, () => {
    const lan = new Lan();
    return lan.world.run(() => body(lan));
  });
}

const addressesOf = ({ found }: ReturnType<Lan["start"]>): string[] => found.map(({ address }) => address).sort();

lanTest("a node asks three times, settles after 3.5 s, and says goodbye when it closes", async (lan) => {
  const { heard } = await lan.socket("10.0.0.99");
  const ada = lan.start("ada", on("10.0.0.1"));
  await lan.sleep(3_499);
  equal(ada.isSettled, false);
  await lan.sleep(500);
  deepEqual([ada.isSettled, ada.found, ada.problem], [true, [], undefined]);
  const queries = heard.filter(({ type }) => type === "query");
  deepEqual(
    queries.map(({ atMs }) => Math.floor(atMs / 1_000)),
    [0, 1, 3],
  );
  heard.length = 0;
  await ada.close();
  ada.refresh();
  ada.look();
  await lan.sleep(5_000);
  const records = heard.flatMap(({ answers = [] }) => answers.map((one) => `${one.type} ${"ttl" in one && one.ttl}`));
  deepEqual(records, ["PTR 0", "PTR 0", "SRV 0", "TXT 0", "A 0", "NSEC 0"]);
});

lanTest("a node is announced only on the interfaces on which it listens, and a reader only asks", async (lan) => {
  lan.start("ada", on("10.0.0.1", "10.0.1.1"));
  lan.start("bob", on("10.0.0.2", "10.0.1.2"), { announcement: listening("bob", () => ["10.0.1.2:7001"]) });
  const named = { announcement: listening("cyd", () => ["cyd:7002"]), resolve: async () => ["10.0.0.3:7002"] };
  lan.start("cyd", on("10.0.0.3", "10.0.1.3"), named);
  await lan.sleep(5_000);
  const reader = lan.start("reader", on("10.0.0.9", "10.0.1.9", "10.0.2.9"), { announcement: () => undefined });
  const { heard } = await lan.socket("10.0.2.99");
  await lan.sleep(300);
  deepEqual(addressesOf(reader), ["10.0.0.1:7000", "10.0.0.3:7002", "10.0.1.1:7000", "10.0.1.2:7001"]);
  await lan.sleep(4_000);
  equal(reader.isSettled, true);
  await reader.close();
  await lan.sleep(10);
  deepEqual(
    heard.map(({ type }) => type),
    ["query", "query", "query"],
  );
});

lanTest("a node on the same host is listed once, however many interfaces the host has", async (lan) => {
  const interfaces = on("127.0.0.1", "10.0.0.1", "172.17.0.1");
  const [ada, bob] = [lan.start("ada", interfaces), lan.start("bob", interfaces)];
  await lan.sleep(3_000);
  deepEqual(
    [ada, bob].map(({ found }) => found.map(({ id }) => id)),
    [[idOf("bob")], [idOf("ada")]],
  );
});

lanTest("a search without a socket reports why, never settles, and recovers", async (lan) => {
  const working = lan.wire.of({ env: lan.world.env("ada"), interfaces: () => on("10.0.0.1") });
  const datagrams = { ...working };
  datagrams.open = () => Promise.reject(new Error("bind EADDRINUSE"));
  const ada = lan.start("ada", on("10.0.0.1"), { datagrams });
  const bob = lan.start("bob", on("10.0.0.2"), { announcement: listening("bob", () => ["[fd00::2]:7000"]) });
  await lan.sleep(5_000);
  match(ada.problem ?? "", /^no multicast socket can be opened on UDP port 5353 \(bind EADDRINUSE\)/);
  match(bob.problem ?? "", /^it listens on no IPv4 interface \(\[fd00::2\]:7000\)/);
  deepEqual([ada.isSettled, bob.isSettled], [false, false]);
  datagrams.open = working.open;
  ada.refresh();
  await lan.sleep(4_200);
  deepEqual([ada.isSettled, ada.problem], [true, undefined]);
});

lanTest("a flood of queries gets one response per second, and a known answer gets none", async (lan) => {
  lan.start("ada", on("10.0.0.1"));
  await lan.sleep(5_000);
  const { heard, send } = await lan.socket("10.0.0.99");
  const known = recordsOf("ada", "10.0.0.1").filter(({ name }) => name === service.question.name);
  send(dnsPacket.encode({ questions: [service.question], answers: known }));
  send(encodeQuery(new ServiceRecords(hashBytes("another key")).question));
  await lan.sleep(1_000);
  equal(heard.length, 0);
  for (let count = 0; count < 100; count++) {
    send(dnsPacket.encode({ questions: [service.question], answers: known.map((one) => ({ ...one, ttl: 59 })) }));
    await lan.sleep(30);
  }
  const [firstMs = 0] = heard.map(({ atMs }) => atMs);
  ok(firstMs >= 6_020 && firstMs <= 6_121, `${firstMs}`);
  deepEqual(
    heard.map(({ atMs }) => Math.round(atMs - firstMs)),
    [0, 1_000, 2_000],
  );
});

lanTest(
  "an ordinary DNS client gets a short unicast response, but only on the link and at a limited rate",
  async (lan) => {
    lan.start("ada", on("10.0.0.1"));
    await lan.sleep(5_000);
    const [near, far] = [
      await lan.socket("10.0.0.99", { isMulticast: false }),
      await lan.socket("10.9.0.99", { isMulticast: false }),
    ];
    const query = dnsPacket.encode({ id: 4_711, questions: [service.question] });
    for (const { send } of [far, near, near, near]) send(query, { host: "10.0.0.1", port: GROUP.port });
    await lan.sleep(1_000);
    deepEqual([near.heard.length, far.heard.length], [1, 0]);
    const { id, questions, answers = [], additionals = [], bytes = 0 } = near.heard[0] ?? {};
    deepEqual([id, questions?.[0]?.name, bytes <= 512], [4_711, service.question.name, true]);
    const records = [...answers, ...additionals].map((one) => "ttl" in one && `${one.type} ${one.ttl} ${one.flush}`);
    deepEqual(records, ["PTR 10 false", "SRV 10 false", "TXT 10 false", "A 10 false"]);
  },
);

lanTest("a genuine record is ignored if its sender, its port or its address is wrong for the link", async (lan) => {
  const ada = lan.start("ada", on("10.0.0.1"));
  const [near, far] = [await lan.socket("10.0.0.99"), await lan.socket("10.9.0.99")];
  const client = await lan.socket("10.0.0.98", { isMulticast: false });
  far.send(encodeResponse({ answers: recordsOf("far", "10.0.0.2") }), { host: "10.0.0.1", port: GROUP.port });
  client.send(encodeResponse({ answers: recordsOf("client", "10.0.0.3") }));
  near.send(encodeResponse({ answers: recordsOf("loopback", "127.0.0.1") }));
  near.send(encodeResponse({ answers: recordsOf("near", "10.0.0.4") }));
  await lan.sleep(100);
  deepEqual(addressesOf(ada), ["10.0.0.4:7000"]);
});

lanTest("a forged goodbye removes nothing and is corrected, and a record expires after two minutes", async (lan) => {
  const [ada, bob] = [lan.start("ada", on("10.0.0.1")), lan.start("bob", on("10.0.0.2"))];
  await lan.sleep(5_000);
  const { heard, send } = await lan.socket("10.0.0.99");
  send(encodeResponse({ answers: recordsOf("bob", "10.0.0.2").map((one) => ({ ...one, ttl: 0 })) }));
  await lan.sleep(500);
  equal(heard.length, 1);
  await bob.close();
  for (const [waitMs, count] of [
    [119_000, 1],
    [1_000, 0],
  ] as const) {
    await lan.sleep(waitMs);
    ada.refresh();
    await lan.sleep(1);
    equal(ada.found.length, count);
  }
});

lanTest("replays of many old records fill a bounded list, and displace no node", async (lan) => {
  let changes = 0;
  const ada = lan.start("ada", on("10.0.0.1"), { onChange: () => changes++ });
  lan.start("bob", on("10.0.0.2"));
  await lan.sleep(5_000);
  const { send } = await lan.socket("10.0.0.99");
  for (let count = 0; count < LIMITS.mdnsAddressesMax + 20; count++)
    send(encodeResponse({ answers: recordsOf(count < 20 ? "bob" : `old ${count}`, `10.0.0.${10 + (count % 200)}`) }));
  await lan.sleep(2_100);
  equal(ada.found.length, LIMITS.mdnsAddressesMax);
  ok(ada.found.some(({ id, address }) => id === idOf("bob") && address === "10.0.0.2:7000"));
  ok(changes < 20, `${changes} changes`);
});

lanTest("many nodes that all search every 5 s send about one packet per second together", async (lan) => {
  const all = Array.from({ length: 20 }, (_, place) => lan.start(`node ${place}`, on(`10.0.0.${place + 1}`)));
  await lan.sleep(5_000);
  const { heard } = await lan.socket("10.0.0.99");
  for (let round = 0; round < 12; round++) {
    for (const search of all) {
      search.look();
      await lan.sleep(250);
    }
  }
  ok(heard.length > 20 && heard.length <= 65, `${heard.length} packets in a minute`);
  ok(all.every(({ found }) => found.length === 19));
});

lanTest("a socket that has stopped working is replaced", async (lan) => {
  let isReplugged = false;
  const datagrams = lan.faulty(on("10.0.0.1"), (socket) => (isReplugged && socket === 0 ? "lost" : undefined));
  const ada = lan.start("ada", on("10.0.0.1"), { datagrams });
  await lan.sleep(8_000);
  isReplugged = true;
  const bob = lan.start("bob", on("10.0.0.2"));
  ada.look();
  await lan.sleep(4_000);
  deepEqual([addressesOf(bob), ada.problem], [["10.0.0.1:7000"], undefined]);
});

lanTest("a query that returns from another address of this host, as with masquerading, counts", async (lan) => {
  const interfaces = on("10.0.0.1", "10.0.0.7");
  const plain = lan.faulty(interfaces, () => undefined);
  const datagrams: Datagrams = {
    ...plain,
    open: (options) =>
      plain.open({ ...options, onPacket: (bytes, from) => options.onPacket(bytes, { ...from, host: "10.0.0.1" }) }),
  };
  const ada = lan.start("ada", interfaces, { datagrams });
  await lan.sleep(4_000);
  deepEqual([ada.isSettled, ada.problem], [true, undefined]);
});

lanTest("a LAN interface that cannot send keeps the search unsettled, and a VPN does not", async (lan) => {
  let fault: Error | undefined = new Error("send EPERM");
  const [ada, bob] = [
    on("127.0.0.1", "10.0.0.1"),
    [...on("127.0.1.1"), { address: "10.8.0.2", prefixBits: 24, isVirtual: true }],
  ].map((interfaces, place) =>
    lan.start(`node ${place}`, interfaces, { datagrams: lan.faulty(interfaces, () => fault) }),
  );
  for (let count = 0; count < 3; count++) {
    await lan.sleep(5_000);
    match(ada?.problem ?? "", /^multicast does not work on 10\.0\.0\.1 \(send EPERM\)/);
    deepEqual([ada?.isSettled, bob?.isSettled, bob?.problem], [false, true, undefined]);
    for (const search of [ada, bob]) search?.refresh();
  }
  fault = undefined;
  await lan.sleep(4_200);
  deepEqual([ada?.isSettled, ada?.problem], [true, undefined]);
});

lanTest("bridges are left out first if there are too many interfaces, with one warning", async (lan) => {
  const many = Array.from({ length: LIMITS.mdnsInterfacesMax }, (_, place) => place);
  const bridges = many.flatMap((place) => [
    ...on(`172.20.${place}.1`),
    { address: `192.168.${place}.1`, prefixBits: 24, isVirtual: true },
  ]);
  let warnings = 0;
  const logger = { ...silentLogger, warn: () => void warnings++ };
  const ada = lan.start("ada", [...bridges, ...on("10.0.0.1")], { logger });
  lan.start("bob", on("10.0.0.2"));
  await lan.sleep(500);
  ada.refresh();
  deepEqual([addressesOf(ada), warnings], [["10.0.0.2:7000"], 1]);
});

lanTest("a node outside all subnets is listed if it announces its own address, and gets responses", async (lan) => {
  const ada = lan.start("ada", on("10.0.0.1"));
  await lan.sleep(5_000);
  const [near, far] = [await lan.socket("10.0.0.99"), await lan.socket("10.9.0.2")];
  for (const bytes of [encodeResponse({ answers: recordsOf("far", "10.9.0.2") }), encodeQuery(service.question)])
    far.send(bytes, { host: "10.0.0.1", port: GROUP.port });
  await lan.sleep(200);
  deepEqual([addressesOf(ada), ada.isSettled], [["10.9.0.2:7000"], false]);
  ok(near.heard.some(({ type }) => type === "response"));
  await lan.sleep(5_000);
  equal(ada.isSettled, true);
});

lanTest("the gap between the queries of a lone node doubles up to 64 s", async (lan) => {
  const { heard } = await lan.socket("10.0.0.99");
  const ada = lan.start("ada", on("10.0.0.1"));
  for (let count = 0; count < 50; count++) {
    await lan.sleep(5_000);
    ada.look();
  }
  deepEqual(
    heard.filter(({ type }) => type === "query").map(({ atMs }) => Math.floor(atMs / 1_000)),
    [0, 1, 3, 10, 25, 55, 115, 180, 245],
  );
});

lanTest("a node behind a reflector is listed, and is asked if the reflector only names it", async (lan) => {
  const ada = lan.start("ada", on("10.0.0.1"));
  lan.start("bob", on("10.0.1.2"));
  await lan.sleep(5_000);
  const [near, far] = [await lan.socket("10.0.0.99"), await lan.socket("10.0.1.99")];
  const cached = recordsOf("bob", "10.0.1.2");
  near.send(encodeResponse({ answers: cached.filter(({ type }) => type === "PTR") }));
  await lan.sleep(10);
  far.send(dnsPacket.encode({ questions: near.heard[0]?.questions ?? [] }));
  await lan.sleep(200);
  near.send(encodeResponse({ answers: far.heard[0]?.answers ?? [] }));
  await lan.sleep(10);
  deepEqual([addressesOf(ada), ada.isSettled], [["10.0.1.2:7000"], false]);
});

for (const [cause, hosts, more, expected] of [
  ["a link-local LAN", ["127.0.0.1", "169.254.3.4"], {}, /link-local.*`169\.254\.3\.4:0`/],
  ["an IPv6 LAN", ["127.0.0.1"], { ipv6Interfaces: () => ["eth0"] }, /eth0 has only IPv6/],
  ["hidden interfaces", [], { listingError: () => "error 97" }, /\(error 97\).*AF_NETLINK/],
] as const) {
  lanTest(`a search reports ${cause}, until the host has a usable address`, async (lan) => {
    const interfaces = on(...hosts);
    const datagrams = { ...lan.faulty(interfaces, () => undefined), ...more };
    const announcement = listening("ada", () => ["127.0.0.1:7000", "10.0.0.1:7000"]);
    const ada = lan.start("ada", interfaces, { datagrams, announcement });
    await lan.sleep(5_000);
    match(ada.problem ?? "", expected);
    interfaces.push(...on("10.0.0.1"));
    ada.refresh();
    await lan.sleep(10);
    equal(ada.problem, undefined);
  });
}

for (const [adapter, hosts, more] of [
  ["link-local", ["169.254.3.4"], {}],
  ["IPv6", [], { ipv6Interfaces: () => ["en5"] }],
] as const) {
  lanTest(`a node on loopback does not blame an idle ${adapter} adapter if the host has a LAN`, async (lan) => {
    const interfaces = on("127.0.0.1", "10.0.0.1", ...hosts);
    const datagrams = { ...lan.faulty(interfaces, () => undefined), ...more };
    const ada = lan.start("ada", interfaces, { datagrams, announcement: listening("ada", () => ["127.0.0.1:7000"]) });
    await lan.sleep(5_000);
    deepEqual([ada.isSettled, ada.problem], [true, undefined]);
  });
}
