import { deepEqual, equal, match } from "node:assert/strict";
import type { IncomingMessage, ServerResponse } from "node:http";
import { mosaikError } from "../../../src/env/index.ts";
import { type HttpHandler, handler } from "../../../src/http/index.ts";
import { memoryStorageFactory, type StorageFactory } from "../../../src/storage/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { Counter, expectErrors, type Nodes, scenario } from "../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

/** What a handler answers to this path: the code and the text. Virtual time has no web server. */
function ask(health: HttpHandler, url: string): string {
  let answer = "";
  const response = {
    writeHead: (code: number) => {
      answer = `${code} `;
    },
    end: (text: string) => {
      answer += text.trimEnd();
    },
  };
  health({ method: "GET", url } as IncomingMessage, response as unknown as ServerResponse);
  return answer;
}

/** Opens stores in memory, after a wait. */
function slowly(nodes: Nodes, ms: number): StorageFactory {
  const inner = memoryStorageFactory(nodes.world.env("ada"));
  return {
    isDurable: false,
    async open(group) {
      await nodes.sleep(ms);
      return inner.open(group);
    },
  };
}

scenario("a node is alive without a majority, and ready unless the probe names the group", async (nodes) => {
  await nodes.join(NAMES);
  const network = nodes.network("ada");
  const health = handler(network);
  equal(ask(health, "/livez"), "200 ok");
  equal(ask(health, "/readyz"), "503 group counter is waiting for other members");
  await network.when.ready();
  for (const path of ["/livez", "/readyz", "/readyz?group=counter"]) equal(ask(health, path), "200 ok");
  equal(ask(health, "/readyz?group=counter&group=orders"), "503 group orders is not open on this node");

  nodes.kill("bob");
  nodes.kill("cyd");
  await nodes.within(
    30_000,
    nodes.until(() => network.status().groups[0]?.state === "no-quorum"),
  );
  equal(ask(health, "/livez"), "200 ok");
  equal(ask(health, "/readyz"), "200 ok\ngroup counter has lost its majority");
  match(ask(handler(network), "/readyz"), /^200 /, "a handler that is created for each request");
  equal(ask(health, "/readyz?group=counter"), "503 group counter has lost its majority");
});

scenario("a probe that names the group keeps passing on the survivors while they elect a leader", async (nodes) => {
  await nodes.join(NAMES);
  await Promise.all(NAMES.map((name) => nodes.network(name).when.ready()));
  const statusOf = (name: string) => nodes.network(name).status().groups[0];
  const leader = NAMES.find((name) => statusOf(name)?.leader === nodes.network(name).peerId) as string;
  const survivors = NAMES.filter((name) => name !== leader).map((name) => handler(nodes.network(name)));
  const answers = new Set<string>();
  nodes.kill(leader);
  const endMs = nodes.nowMs() + 4_000;
  while (nodes.nowMs() < endMs) {
    for (const health of survivors) answers.add(ask(health, "/readyz?group=counter"));
    // An election after a crash can be over within a few milliseconds.
    await nodes.sleep(answers.size < 2 ? 1 : 25);
  }
  deepEqual([...answers].sort(), ["200 ok", "200 ok\ngroup counter has no leader"]);
});

scenario("a node is alive while its disk is full", async (nodes) => {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk });
  const group = network.groups.join("counter", { machine: Counter, expect: 1 });
  const health = handler(network);
  await group.when.online();
  disk.setRoom(0);
  const writes = Array.from({ length: 100 }, () => group.execute({ note: "x".repeat(1_000) }, { timeoutMs: 5_000 }));
  await Promise.allSettled(writes);
  match(network.metrics(), /^mosaik_group_storage_full\{.*\} 1$/m);
  equal(ask(health, "/livez"), "200 ok");
  disk.setRoom();
  await nodes.within(
    30_000,
    nodes.until(() => network.metrics().includes('\nmosaik_group_storage_full{group="counter",network="test"} 0')),
  );
});

scenario("a node is alive, and not ready, while its store takes a minute to read", async (nodes) => {
  const network = await nodes.start("ada", { storage: slowly(nodes, 60_000) });
  const group = network.groups.join("counter", { machine: Counter, expect: 1 });
  const health = handler(network);
  await nodes.sleep(59_000);
  equal(ask(health, "/livez"), "200 ok");
  match(ask(health, "/readyz"), /^503 group counter /);
  await group.when.online();
  equal(ask(health, "/readyz"), "200 ok");
});

scenario("a group that ended by an error needs a restart, or another `join`", async (nodes) => {
  const inner = memoryStorageFactory(nodes.world.env("ada"));
  let isDamaged = true;
  const storage: StorageFactory = {
    isDurable: false,
    async open(group) {
      if (isDamaged) throw mosaikError("storage-failed", "damaged", { details: { path: "/data" } });
      return inner.open(group);
    },
  };
  const network = await nodes.start("ada", { storage });
  const health = handler(network);
  const group = network.groups.join("two\nlines", { machine: Counter, expect: 1 });
  await group.closed;
  equal(ask(health, "/livez"), "503 group two lines stopped with an error");
  isDamaged = false;
  const again = network.groups.join("two\nlines", { machine: Counter, expect: 1 });
  equal(ask(health, "/livez"), "200 ok");
  await again.when.online();
  expectErrors(nodes, ...nodes.log.filter(({ level }) => level === "error").map(({ message }) => message));
});

scenario(
  "a group that is opened later takes no node out of service, though another one has no leader",
  async (nodes) => {
    await nodes.join(NAMES);
    const network = nodes.network("ada");
    const health = handler(network);
    await network.when.ready();
    nodes.kill("bob");
    nodes.kill("cyd");
    await nodes.until(() => network.status().groups[0]?.state === "no-quorum");
    const later = network.groups.join("later", { machine: Counter, expect: 1 });
    match(ask(health, "/readyz"), /^200 /);
    equal(ask(health, "/readyz?group=later"), "503 group later is waiting for other members");
    await later.when.online();
    equal(ask(health, "/readyz?group=later"), "200 ok\ngroup counter has lost its majority");
  },
);

scenario("the first group has to be ready once, and no node is from the start of `close` on", async (nodes) => {
  const network = await nodes.start("ada");
  const health = handler(network);
  equal(ask(health, "/readyz"), "200 ok", "there is nothing to wait for");
  const first = network.groups.join("first", { machine: Counter, expect: 1 });
  equal(ask(health, "/readyz"), "503 group first is waiting for other members");
  await first.when.online();
  equal(ask(health, "/readyz"), "200 ok");
  const closing = network.close();
  equal(ask(health, "/readyz"), "503 the network is closing");
  equal(ask(health, "/livez"), "200 ok", "a restart would cut its end short");
  await closing;
  equal(ask(health, "/livez"), "503 the network is closed");
});
