import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { checkBootstrap, isRendezvous } from "../../../src/discovery/index.ts";
import { silentLogger, VirtualWorld } from "../../../src/env/index.ts";
import { hash, hashBytes, type PeerId } from "../../../src/identity/index.ts";
import { type DhtSearch, startSearch } from "../../../src/rendezvous/dht/index.ts";
import type { SearchOptions } from "../../../src/rendezvous/index.ts";
import { MemoryDatagrams } from "../../../src/transport/index.ts";
import { type Behavior, type DhtNode, SimulatedDht } from "../../sim/stories/simulated-dht.ts";
import { SEEDS } from "../../support/seeds.ts";

const MINUTE = 60_000;
/** A private DHT is trusted once it has kept the record for 22 s. */
const SETTLE_MS = 24_000;
/** Replies that list several contacts use up the traffic budget sooner, so each read takes longer. */
const SLOW_SETTLE_MS = 55_000;
const idOf = (name: string): PeerId => hash(name) as PeerId;

interface Started extends Partial<SearchOptions> {
  readonly bootstrap?: string;
  readonly isRelay?: boolean;
  readonly addresses?: string[];
  /** Its first write goes to slot 0. */
  readonly takesFirstSlot?: boolean;
  /** How long each of its packets is held up on the way. */
  readonly delayMs?: (packet: string) => number;
}

/** Searches without nodes around them, and a DHT. */
class Searches {
  readonly world: VirtualWorld;
  readonly wire: MemoryDatagrams;
  readonly dht: SimulatedDht;
  /** The destination of every packet that a search sent. */
  readonly sent: string[] = [];
  isLost: (from: string, to: string) => boolean = () => false;
  #hosts = 0;

  constructor(
    seed: number,
    size: number,
    behaviorOf?: (index: number) => Behavior,
    hostOf?: (index: number) => number,
  ) {
    this.world = new VirtualWorld({ seed, virtualMsMax: 60 * MINUTE });
    const random = this.world.random.fork("wire");
    this.wire = new MemoryDatagrams((from, to) => (this.isLost(from, to) ? undefined : 5_000 + random.below(50_000)));
    this.dht = new SimulatedDht(this.wire, this.world.env("dht"), size, behaviorOf, hostOf);
  }

  start(name: string, { bootstrap = this.dht.bootstrap, isRelay = false, ...given }: Started = {}): DhtSearch {
    const host = `10.0.0.${++this.#hosts}`;
    const { addresses = [`${host}:7000`] } = given;
    const own = this.world.env(name);
    let draws = 0;
    const below = (bound: number): number => (draws++ === 0 ? 0 : own.random.below(bound));
    const random = { uint32: () => 0, below, bytes: (length: number) => own.random.bytes(length) };
    const after: typeof own.after = (ms, callback) => own.after(ms, callback);
    const env = given.takesFirstSlot ? { ...own, clock: own.clock, random, after } : own;
    const [item] = checkBootstrap(bootstrap).filter(isRendezvous);
    ok(item !== undefined);
    const datagrams = this.wire.of({ env, interfaces: () => [{ address: host, prefixBits: 24 }] });
    const open: typeof datagrams.open = async (options) => {
      const socket = await datagrams.open(options);
      const send: typeof socket.send = (bytes, to) => {
        this.sent.push(`${to.host}:${to.port}`);
        const delayMs = given.delayMs?.(Buffer.from(bytes).toString("latin1")) ?? 0;
        if (delayMs > 0) env.after(delayMs, () => socket.send(bytes, to));
        else socket.send(bytes, to);
      };
      return { ...socket, send };
    };
    return startSearch({
      env,
      item,
      datagrams: { ...datagrams, open },
      logger: silentLogger,
      network: hash("test"),
      key: hashBytes("key"),
      announcement: () => ({ id: idOf(name), addresses, localAddresses: addresses, isRelay }),
      resolve: async (address) => [address],
      onChange: () => {},
      onBug: (cause) => this.world.fail(cause),
      ...given,
    });
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.env("test").after(ms, resolve));
  }

  /** Calls the searches every 5 s, as a node without neighbors does. */
  async look(ms: number, ...searches: readonly DhtSearch[]): Promise<void> {
    for (let left = ms; left > 0; left -= 5_000) {
      for (const search of searches) search.look();
      for (const search of searches) search.refresh();
      await this.sleep(5_000);
    }
  }

  /** What a command finds. */
  async read(): Promise<readonly string[]> {
    const reader = this.start("reader", { announcement: () => undefined });
    await this.sleep(3_000);
    ok(reader.isSettled);
    await reader.close();
    return addressesOf(reader);
  }
}

const addressesOf = ({ found }: DhtSearch): readonly string[] => found.map(({ address }) => address).sort();

function scenario(
  title: string,
  size: number,
  play: (all: Searches) => Promise<void>,
  behaviorOf?: (index: number) => Behavior,
): void {
  for (const seed of SEEDS) {
    test(`${title} (seed ${seed})`, async () => {
      const all = new Searches(seed, size, behaviorOf);
      await all.world.run(() => play(all));
    });
  }
}

scenario(
  "a lone node settles once its record has lasted, and a later one finds it and does not settle",
  40,
  async (all) => {
    const ada = all.start("ada");
    await all.sleep(22_000);
    equal(ada.isSettled, false);
    await all.sleep(SLOW_SETTLE_MS - 22_000);
    equal(ada.isSettled, true);
    const bob = all.start("bob");
    await all.look(30_000, ada, bob);
    deepEqual(bob.found, [{ id: idOf("ada"), address: "10.0.0.1:7000" }]);
    deepEqual(ada.found, [{ id: idOf("bob"), address: "10.0.0.2:7000" }]);
    deepEqual([ada.isSettled, bob.isSettled], [false, false]);
  },
);

for (const [place, host] of [
  ["the router's", 1],
  ["another", 2],
] as const) {
  for (const seed of SEEDS) {
    test(`nodes see each other in a private DHT whose nodes share ${place} public address (seed ${seed})`, async () => {
      const all = new Searches(seed, 4, undefined, (index) => (index === 0 ? 1 : host));
      (all.dht.nodes[0] as DhtNode).behavior = host === 1 ? "honest" : "routing";
      await all.world.run(async () => {
        const searches = ["ada", "bob", "cyd", "dan"].map((name) => all.start(name));
        await all.look(60_000, ...searches);
        for (const search of searches) deepEqual([search.found.length, search.isSettled], [3, false]);
      });
    });
  }
}

scenario("two nodes that take the same slot do not both settle, and end in different slots", 4, async (all) => {
  all.dht.setAll("careless");
  const settled = new Set<string>();
  const start = (name: string): DhtSearch => {
    const search = all.start(name, {
      takesFirstSlot: true,
      onChange: () => search.isSettled && settled.add(name),
    });
    return search;
  };
  const [ada, bob] = [start("ada"), start("bob")];
  await all.sleep(2_000);
  equal(all.dht.targetCount, 1);
  await all.look(40_000, ada, bob);
  deepEqual([addressesOf(ada), addressesOf(bob)], [["10.0.0.2:7000"], ["10.0.0.1:7000"]]);
  ok(settled.size < 2);
  ok(ada.records[0]?.slot !== bob.records[0]?.slot);
});

scenario("a node whose write arrives late and erases a settled node's record does not settle", 1, async (all) => {
  all.dht.setAll("careless");
  let puts = 0;
  const delayMs = (packet: string): number => (packet.includes("3:put") && ++puts <= 2 ? SETTLE_MS + 2_000 : 0);
  const bob = all.start("bob", { takesFirstSlot: true, delayMs, onChange: () => equal(bob.isSettled, false) });
  await all.sleep(1_000);
  // Bob's reads fail until his write has arrived, so he never sees Ada's record.
  all.isLost = (_, to) => to === "10.0.0.1";
  const ada = all.start("ada", { takesFirstSlot: true });
  await all.sleep(SETTLE_MS);
  ok(ada.isSettled);
  await all.sleep(3_000);
  all.isLost = () => false;
  deepEqual(await all.read(), ["10.0.0.1:7000"]);
  await all.sleep(3 * MINUTE);
  await all.look(15_000, bob);
  deepEqual(addressesOf(bob), ["10.0.0.2:7000"]);
});

scenario("a node whose read was slow does not overwrite a record that was written meanwhile", 1, async (all) => {
  all.dht.setAll("careless");
  let gets = 0;
  const delayMs = (packet: string): number => (packet.includes("3:get") && ++gets === 8 ? 900 : 0);
  all.start("bob", { takesFirstSlot: true, delayMs });
  await all.sleep(200);
  all.start("ada", { takesFirstSlot: true });
  await all.sleep(2_000);
  deepEqual(await all.read(), ["10.0.0.2:7000"]);
});

scenario("a node that loses a collision and closes leaves the winner's record", 3, async (all) => {
  const delayMs = (packet: string): number => (packet.includes("3:put") ? 400 : 0);
  const bob = all.start("bob", { takesFirstSlot: true, delayMs: (packet) => (isOpen ? 2 * delayMs(packet) : 0) });
  let isOpen = true;
  all.start("ada", { takesFirstSlot: true, delayMs });
  await all.sleep(2_000);
  isOpen = false;
  await bob.close();
  deepEqual(await all.read(), ["10.0.0.2:7000"]);
});

for (const behavior of ["routing", "rejecting"] as const) {
  scenario(`${behavior} nodes without BEP 44 count as alive, and lead to the one that stores`, 4, async (all) => {
    const { nodes } = all.dht;
    for (const [index, node] of nodes.slice(0, -1).entries())
      Object.assign(node, { behavior, known: nodes.slice(index + 1, index + 2) });
    const ada = all.start("ada");
    await all.sleep(SLOW_SETTLE_MS + 20_000);
    deepEqual([ada.isSettled, ada.problem, nodes.at(-1)?.items.size], [true, undefined, 1]);
  });
}

scenario("four nodes together send no DHT node 50 packets in 10 s", 2, async (all) => {
  const looking = all.look(30_000, ...["ada", "bob", "cyd", "dan"].map((name) => all.start(name)));
  const counts = [0];
  for (let second = 1; second <= 30; second++) {
    await all.sleep(1_000);
    counts.push(all.sent.filter((address) => address === "198.51.100.1:6881").length);
    const count = (counts[second] ?? 0) - (counts[second - 10] ?? 0);
    ok(count < 50, `${count} packets in the 10 s before second ${second}`);
  }
  await looking;
});

scenario("dead public routers cause no delay once one has answered", 12, async (all) => {
  const resolve = async (address: string): Promise<readonly string[]> => {
    if (address.startsWith("dht.lib")) await all.sleep(5_000);
    return [address.startsWith("router.") ? "203.0.113.1:6881" : "198.51.100.1:6881"];
  };
  all.start("ada", { bootstrap: "dht", resolve });
  await all.sleep(500);
  ok(all.dht.queries.some(({ method }) => method === "get"));
});

scenario("a search without an announcement writes nothing, and one with another key finds nothing", 2, async (all) => {
  deepEqual(await all.read(), []);
  equal(all.dht.targetCount, 0);
  all.start("ada", { key: hashBytes("another key") });
  await all.sleep(2_000);
  deepEqual(await all.read(), []);
});

scenario("close withdraws the record, and a replay of the old one does not bring it back", 3, async (all) => {
  Object.assign(all.dht.nodes[1] ?? {}, { behavior: "replaying" });
  const ada = all.start("ada");
  await all.sleep(2_000);
  deepEqual(await all.read(), ["10.0.0.1:7000"]);
  await ada.close();
  deepEqual(await all.read(), []);
});

scenario("close ends within 700 ms in the middle of a read, and leaves no timer", 3, async (all) => {
  const ada = all.start("ada");
  await all.sleep(2_000);
  all.dht.setAll("silent");
  await all.sleep(4_000);
  const startUs = all.world.nowUs;
  await ada.close();
  ok(all.world.nowUs - startUs < 700_000);
  const [count, events] = [all.sent.length, all.world.events];
  await all.sleep(10 * MINUTE);
  deepEqual([all.sent.length, all.world.events], [count, events + 1]);
});

scenario("a record follows the node's addresses, and is renewed without any look", 1, async (all) => {
  const addresses = ["10.0.0.1:7000"];
  const ada = all.start("ada", { addresses });
  await all.sleep(SETTLE_MS + 20_000);
  addresses[0] = "10.9.9.9:7000";
  ada.refresh();
  await all.sleep(1_000);
  deepEqual(await all.read(), addresses);
  await all.sleep(11 * MINUTE);
  const bob = all.start("bob");
  await all.sleep(8_000);
  ok((bob.records[0]?.ageMs ?? Number.NaN) < 3.5 * MINUTE);
  equal(all.dht.targetCount, 2);
});

scenario("a node that restarts with its id and an earlier clock replaces its record", 1, async (all) => {
  all.start("ada");
  await all.sleep(2_000);
  all.world.node("ada").crash();
  all.world.node("ada").jumpWallClock(-2 * MINUTE);
  const again = all.start("ada");
  await all.sleep(SETTLE_MS);
  equal(again.isSettled, true);
  deepEqual(await all.read(), ["10.0.0.2:7000"]);
  equal(all.dht.targetCount, 1);
});

for (const [clock, offsetMs] of [
  ["is right", 0],
  ["is a year ahead", 365 * 24 * 60 * MINUTE],
] as const) {
  scenario(`the record of a crashed node whose clock ${clock} holds up a new node for 10 minutes`, 1, async (all) => {
    all.world.node("ada").jumpWallClock(offsetMs);
    all.start("ada");
    await all.sleep(2_000);
    all.world.node("ada").crash();
    const bob = all.start("bob");
    await all.look(9.5 * MINUTE, bob);
    deepEqual([bob.isSettled, addressesOf(bob)], [false, ["10.0.0.1:7000"]]);
    await all.look(2 * MINUTE, bob);
    deepEqual([bob.isSettled, addressesOf(bob)], [true, []]);
  });
}

scenario("a node whose clock is an hour behind is still dialed", 1, async (all) => {
  all.world.node("ada").jumpWallClock(-60 * MINUTE);
  all.start("ada");
  await all.sleep(2_000);
  const bob = all.start("bob");
  await all.sleep(8_000);
  deepEqual(addressesOf(bob), ["10.0.0.1:7000"]);
});

scenario("a node that was suspended until its record expired is not settled", 1, async (all) => {
  const ada = all.start("ada");
  await all.sleep(SETTLE_MS);
  ok(ada.isSettled);
  all.world.node("ada").jumpWallClock(60 * MINUTE);
  equal(ada.isSettled, false);
  await all.look(2 * SETTLE_MS, ada);
  equal(ada.isSettled, true);
});

scenario("when all slots are taken, only a relay displaces a node that answers", 1, async (all) => {
  for (let count = 0; count < 9; count++) {
    all.start(`node ${count}`);
    await all.sleep(12_000);
  }
  const before = await all.read();
  deepEqual([before.length, before.includes("10.0.0.9:7000")], [8, false]);
  all.start("relay", { isRelay: true, addresses: ["relay.example:7000"] });
  await all.sleep(20_000);
  const after = await all.read();
  deepEqual([after.length, after.includes("relay.example:7000")], [8, true]);
});

scenario(
  "a mostly silent DHT is a problem until it recovers",
  33,
  async (all) => {
    const ada = all.start("ada", { onChange: () => ok(!ada.isSettled || all.dht.nodes[1]?.behavior === "honest") });
    await all.look(30_000, ada);
    match(ada.problem ?? "", /^too few DHT nodes answer/);
    all.dht.setAll("honest");
    await all.look(35_000, ada);
    equal(ada.problem, undefined);
    await all.look(SLOW_SETTLE_MS, ada);
    deepEqual([ada.isSettled, ada.problem], [true, undefined]);
  },
  (index) => (index % 5 === 0 ? "honest" : "silent"),
);

scenario(
  "of two nodes that reach different parts of a small DHT, only the one with the majority settles",
  3,
  async (all) => {
    all.isLost = (from, to) => from.startsWith("10.") && (from === "10.0.0.1") !== (to === "198.51.100.1");
    const bootstrap = "dht:198.51.100.1:6881 dht:198.51.100.2:6881";
    const [ada, bob] = [all.start("ada", { bootstrap }), all.start("bob", { bootstrap })];
    await all.look(SLOW_SETTLE_MS, ada, bob);
    deepEqual([ada.isSettled, bob.isSettled], [false, true]);
  },
);

scenario("one node that invents contacts does not make a small DHT look silent", 4, async (all) => {
  Object.assign(all.dht.nodes[1] ?? {}, { behavior: "forging" });
  const ada = all.start("ada", { onChange: () => equal(ada.problem, undefined) });
  await all.sleep(SLOW_SETTLE_MS + 20_000);
  equal(ada.isSettled, true);
});

scenario("a DHT that acknowledges writes and drops them is a problem", 2, async (all) => {
  all.dht.setAll("forgetful");
  const ada = all.start("ada", { onChange: () => equal(ada.isSettled, false) });
  await all.look(3 * SETTLE_MS, ada);
  match(ada.problem ?? "", /does not store this node's record/);
});

scenario("a socket that cannot be opened is a problem, and is tried again", 1, async (all) => {
  const working = all.wire.of({
    env: all.world.env("ada"),
    interfaces: () => [{ address: "10.0.0.1", prefixBits: 8 }],
  });
  const datagrams = { ...working };
  datagrams.open = () => Promise.reject(new Error("EMFILE"));
  const ada = all.start("ada", { datagrams });
  await all.sleep(500);
  match(ada.problem ?? "", /cannot open a UDP socket \(Error: EMFILE\)/);
  datagrams.open = working.open;
  await all.sleep(2_000 + SETTLE_MS);
  deepEqual([ada.isSettled, ada.problem], [true, undefined]);
});

scenario(
  "a node that stays alone sends the public DHT two queries per second, and asks the router once",
  16,
  async (all) => {
    const ada = all.start("ada", { bootstrap: "dht", resolve: async () => ["198.51.100.1:6881"] });
    await all.sleep(12 * MINUTE);
    const before = all.sent.length;
    await all.look(3 * MINUTE, ada);
    ok(all.sent.length - before <= 2 * 180, `${all.sent.length - before} queries`);
    equal(all.dht.queries.filter(({ method }) => method === "find_node").length, 1);
  },
);

scenario("only a plain `dht` uses the public routers, and only at public addresses", 12, async (all) => {
  const names: string[] = [];
  const resolve = async (address: string): Promise<readonly string[]> => {
    names.push(address);
    if (address.startsWith("dht.lib")) throw new Error("no such name");
    return address.startsWith("router.") ? ["127.0.0.1:6881", "[2001:db8::1]:6881"] : ["198.51.100.1:6881"];
  };
  const ada = all.start("ada", { bootstrap: "dht:own.example:6881", resolve });
  await all.sleep(2_000);
  await ada.close();
  deepEqual(names.splice(0), ["own.example:6881"]);
  const bob = all.start("bob", { bootstrap: "dht", resolve });
  await all.sleep(SLOW_SETTLE_MS);
  equal(names.length, 4);
  ok(bob.isSettled);
  ok(all.sent.every((address) => address.startsWith("198.51.100.")));
});

scenario("a few answers are never a majority of the public DHT", 3, async (all) => {
  const ada = all.start("ada", { bootstrap: "dht", resolve: async () => ["198.51.100.1:6881"] });
  await all.sleep(10_000);
  equal(ada.isSettled, false);
  match(ada.problem ?? "", /too few DHT nodes answer/);
});

scenario("an error reply is quoted, without its control characters", 1, async (all) => {
  all.dht.setAll("rejecting");
  const ada = all.start("ada");
  await all.look(30_000, ada);
  match(ada.problem ?? "", /^198\.51\.100\.1:6881 replies with the error 204 "Method\?Unknown!"/);
});

scenario("a node that has displaced an unreachable one still waits for it", 1, async (all) => {
  const others: DhtSearch[] = [];
  for (let count = 0; count < 8; count++) {
    others.push(all.start(`node ${count}`));
    await all.sleep(12_000);
  }
  all.world.node("node 0").crash();
  const ada = all.start("ada", { isUnreachable: (peer) => peer === idOf("node 0") });
  await all.look(30_000, ada);
  await Promise.all(others.slice(1).map((other) => other.close()));
  deepEqual(await all.read(), ["10.0.0.9:7000"]);
  await all.look(2 * MINUTE, ada);
  deepEqual([ada.isSettled, addressesOf(ada)], [false, ["10.0.0.1:7000"]]);
  await all.look(8 * MINUTE, ada);
  ok(ada.isSettled);
});

scenario("a record is restored in time, even if a new node has taken its slot in the empty DHT", 1, async (all) => {
  all.start("ada", { takesFirstSlot: true });
  await all.sleep(MINUTE + 1_000);
  all.dht.nodes[0]?.items.clear();
  const bob = all.start("bob", { takesFirstSlot: true, onChange: () => equal(bob.isSettled, false) });
  await all.sleep(MINUTE);
  deepEqual(await all.read(), ["10.0.0.1:7000", "10.0.0.2:7000"]);
});

scenario("a record is restored in time on a router that restarts at a new address", 2, async (all) => {
  for (const node of all.dht.nodes) node.known = [];
  let router = "198.51.100.1:6881";
  const options = { bootstrap: "dht:router.example:6881", resolve: async () => [router] };
  const ada = all.start("ada", options);
  await all.sleep(MINUTE + 1_000);
  Object.assign(all.dht.nodes[0] ?? {}, { behavior: "silent" });
  router = "198.51.100.2:6881";
  const bob = all.start("bob", { ...options, onChange: () => equal(bob.isSettled, false) });
  await all.sleep(MINUTE);
  deepEqual([addressesOf(bob), ada.problem], [["10.0.0.1:7000"], undefined]);
});

scenario("a search that retires withdraws its record, even if it is closed meanwhile", 1, async (all) => {
  const [ada, bob] = [all.start("ada"), all.start("bob")];
  await all.sleep(6_000);
  await Promise.all([ada.retire(), bob.retire(), bob.close()]);
  deepEqual(await all.read(), []);
});
