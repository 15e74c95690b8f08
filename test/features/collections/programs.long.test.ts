import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  type CollectionGroup,
  defineCell,
  defineLocks,
  defineMap,
  definePriorityQueue,
  Network,
} from "../../../src/index.ts";
import { freePorts } from "../../support/children.ts";
import { type RunningProgram, RunningPrograms } from "./programs.ts";

const THREE = ["ada", "bob", "cyd"] as const;

/** A node of the test, to which the bootstrap address of the programs leads. It sees what they do. */
async function seed(name: string, secret: string | undefined) {
  const network = await Network.create(name, { secret, listen: "127.0.0.1:0", logger: false });
  return { network, address: network.status().addresses[0] as string, [Symbol.asyncDispose]: () => network.close() };
}

async function observe(network: Network, name: string): Promise<CollectionGroup> {
  const group = network.collections.join(name, { leadership: "observer" });
  await group.when.online();
  return group;
}

// They wait for leases of dead processes, so they run side by side.
describe("programs on collections do what they say", { concurrency: 2 }, () => {
  it("the config store notifies all its nodes of a change, and answers over HTTP", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("config", programs.secret);
    const ports = await freePorts(3);
    const nodes = await Promise.all(
      THREE.map((folder, i) => {
        const places = { "config.default.svc:7000": root.address, "listen(8080": `listen(${ports[i]}, "127.0.0.1"` };
        return programs.start("01-config-store", { folder, places });
      }),
    );
    for (const node of nodes) match(await node.printed(/^at /), /^at [1-9]\d*: (10|20|30) %$/);
    const flags = (await observe(root.network, "config")).collection(
      defineMap<string, { on: boolean; percent: number }>("flags"),
    );
    await flags.set("shop/new", { on: true, percent: 50 });
    await flags.set("other/new", { on: true, percent: 60 });
    for (const node of nodes) await node.printed(/^shop\/new 50 %$/);
    await flags.delete("shop/new");
    for (const node of nodes) await node.printed(/^shop\/new gone, was true$/);
    equal(
      nodes.some(({ lines }) => lines.some((line) => line.startsWith("other/"))),
      false,
    );
    const answers = ports.map(async (port) => {
      const response = await fetch(`http://127.0.0.1:${port}/checkout`, { headers: { "cache-control": "no-cache" } });
      return response.json();
    });
    deepEqual(await Promise.all(answers), Array(3).fill({ on: false, percent: 0 }));
  });

  it("the chat reports joins and leaves, and resumes from a reader's position", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("chat/lobby", programs.secret);
    const join = (nick: string) => programs.start("02-chat", { folder: nick, args: [nick, "lobby", root.address] });
    const ada = await join("ada");
    await ada.printed(/^1 here: ada$/);
    const bob = await join("bob");
    await bob.printed(/^2 here: ada, bob$/);
    await ada.printed(/^bob joined$/);
    const cyd = await join("cyd");
    await cyd.printed(/^3 here: ada, bob, cyd$/);
    for (const present of [ada, bob]) await present.printed(/^cyd joined$/);
    for (const text of ["hello", "nice day"]) {
      ada.type(text);
      for (const present of [ada, bob, cyd]) await present.printed(new RegExp(`^ada: ${text}$`));
    }
    // While the group grows from one voter to three it has two for a moment, and needs both.
    const group = await observe(root.network, "chat");
    await group.when.matches(() => group.voters === 3, { signal: AbortSignal.timeout(120_000) });
    cyd.kill("SIGKILL");
    await cyd.ended;
    bob.type("are you there?");
    await ada.printed(/^bob: are you there\?$/);
    for (const present of [ada, bob]) await present.printed(/^cyd left$/);
    const back = await join("cyd");
    await back.printed(/^bob: are you there\?$/);
    // It had noted the first message before it read the second.
    equal(back.lines.includes("ada: hello"), false);
  });

  it("three nodes that ship one order do so one after the other, with growing tokens", async (t) => {
    await using programs = new RunningPrograms();
    await using root = await seed("orders", programs.secret);
    const asked: (readonly [method: string | undefined, path: string | undefined, token: number])[] = [];
    const warehouse = createServer((request, response) => {
      asked.push([request.method, request.url, Number(request.headers["fencing-token"])]);
      response.end();
    }).listen(0, "127.0.0.1");
    t.after(() => warehouse.close());
    await once(warehouse, "listening");
    const places = {
      '"orders", { ': `"orders", { bootstrap: "${root.address}", `,
      "warehouse.internal": `127.0.0.1:${(warehouse.address() as AddressInfo).port}`,
      "await lease?.release();": 'await lease?.release(); await ship("o-7"); console.log(states.get("o-7"));',
    };
    const nodes = await Promise.all(THREE.map((folder) => programs.start("05-order-lock", { folder, places })));
    for (const node of nodes) {
      await node.printed(/^shipped$/);
      // Who held it may have released it before the program looks.
      match(node.lines[0] ?? "", /^(ours, token [1-9]\d*|held by (\w{20,}|undefined))$/);
    }
    ok(nodes.some(({ lines }) => lines[0]?.startsWith("ours")));
    const tokens = asked.map(([, , token]) => token);
    deepEqual(
      asked,
      tokens.map((token) => ["POST", "/o-7", token]),
    );
    deepEqual(
      tokens,
      [...new Set(tokens)].sort((a, b) => a - b),
    );
    equal(tokens.length, 3);
  });

  it("each partition has one owner, and another one once its owner is dead", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("ingest", programs.secret);
    const places = { "ingest-0:7000": root.address };
    const nodes = await Promise.all(THREE.map((folder) => programs.start("06-shards", { folder, places })));
    const group = await observe(root.network, "ingest");
    const owners = group.collection(defineLocks<number>("partitions"));
    const partitions = Array.from({ length: 16 }, (_, partition) => partition);
    const epochs = new Map<string, RunningProgram>();
    const check = (): void => {
      for (const node of nodes) {
        for (const line of node.lines) {
          equal(epochs.get(line) ?? node, node, `two owners of ${line}`);
          epochs.set(line, node);
        }
      }
    };
    const ownersOf = (alive: readonly RunningProgram[], from: readonly number[]) =>
      Promise.all(
        partitions.map((partition) =>
          Promise.any(alive.map((node, i) => node.printed(new RegExp(`^${partition} \\d+$`), from[i]))),
        ),
      );
    await ownersOf(nodes, []);
    check();
    await group.sync();
    deepEqual(
      partitions.map((partition) => owners.holders(partition).length),
      Array(16).fill(1),
    );
    const victim = nodes.find(({ lines }) => lines.length > 0) as RunningProgram;
    victim.kill("SIGKILL");
    await victim.ended;
    const left = nodes.filter((node) => node !== victim);
    await ownersOf(
      left,
      left.map(({ lines }) => lines.length),
    );
    check();
  });

  it("partitions are shared evenly, also after a node died", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("ingest", programs.secret);
    const env = { MOSAIK_EXPECT: "3", MOSAIK_BOOTSTRAP: root.address, MOSAIK_LISTEN: "127.0.0.1:0" };
    const nodes = await Promise.all(
      THREE.map((folder) =>
        programs.start("Spread work over the nodes", { page: "docs/guides/locks.md", folder, env }),
      ),
    );
    const group = await observe(root.network, "ingest");
    const owners = group.collection(defineLocks<number>("partitions"), { readOnly: true });
    const shares = (): readonly number[] => {
      const counts = new Map<string, number>();
      for (let partition = 0; partition < 16; partition++) {
        for (const owner of owners.holders(partition)) counts.set(owner, (counts.get(owner) ?? 0) + 1);
      }
      return [...counts.values()].sort();
    };
    const reach = (wanted: readonly number[]): Promise<void> =>
      group.when.matches(() => isDeepStrictEqual(shares(), wanted), { signal: AbortSignal.timeout(120_000) });
    await reach([5, 5, 6]);
    nodes[0]?.kill("SIGKILL");
    await reach([8, 8]);
  });

  it("the Kubernetes service has one initial member, sees a change, is backed up, and stops on request", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("orders", programs.secret);
    const nodes = await Promise.all(
      THREE.map((folder) => {
        const places = {
          "orders-headless.default.svc:7000": root.address,
          "/data": programs.folderOf(`${folder}-data`),
          '"/backup/orders"))': `"${programs.folderOf(`${folder}-backup`)}")).then(() => console.log("saved"))`,
          // Only the compiler may see it.
          'shop.execute("anything");': "",
        };
        return programs.start("11-k8s", { folder, places });
      }),
    );
    const first = await Promise.all(nodes.map((node) => node.printed(/ 3$/)));
    equal(new Set(first.map((line) => line.split(" ")[0])).size, 1);
    for (const node of nodes) await node.printed(/^none$/);
    const group = await observe(root.network, "orders");
    await group.collection(defineCell<"light" | "dark">("theme")).set("dark");
    for (const node of nodes) await node.printed(/^dark$/);
    nodes[1]?.kill("SIGUSR2");
    await nodes[1]?.printed(/^saved$/);
    for (const node of nodes) node.kill("SIGTERM");
    deepEqual(await Promise.all(nodes.map(({ ended }) => ended)), Array(3).fill([0, null]));
    const from = createReadStream(programs.folderOf("bob-backup"));
    const copy = root.network.collections.join("copy", { expect: 1, from });
    await copy.when.online();
    equal(copy.collection(defineCell("theme")).get(), "dark");
    deepEqual(copy.collection(defineMap("orders")).get("o-1"), { cents: 1_200 });
  });

  it("the leaderboard keeps the top hundred scores", async () => {
    await using programs = new RunningPrograms();
    await using root = await seed("game", undefined);
    const places = { '"game")': `"game", { bootstrap: "${root.address}" })` };
    const first = await programs.start("08-scores", { folder: "first", places });
    await first.printed(/^ada 4200 uk$/);
    const scores = (await observe(root.network, "game")).collection(
      definePriorityQueue<string, { country: string }>("scores", { capacity: 100 }),
    );
    const better = Array.from({ length: 100 }, (_, i) => ({
      key: `p${i}`,
      priority: 5_000 + i,
      value: { country: "ch" },
    }));
    for (const score of better) await scores.set(score);
    const second = await programs.start("08-scores", { folder: "second", places });
    await second.printed(/^p0 5000 ch$/);
    deepEqual(second.lines, [
      "ada is out, with 4200",
      ...better.reverse().map(({ key, priority }) => `${key} ${priority} ch`),
    ]);
  });
});
