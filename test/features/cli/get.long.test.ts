// `mosaik get` reads the collections of a service, without joining its group.
import { deepEqual, equal, match } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { after, describe, it } from "node:test";
import {
  defineCell,
  defineList,
  defineLocks,
  defineMachine,
  defineMap,
  definePriorityQueue,
  defineSet,
  Network,
} from "../../../src/index.ts";
import { forkProgram, kill, linesOf, nextMessage } from "../../support/children.ts";
import { runMain } from "./in-process.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const SECRET = "a secret of this test only";
const OWN_SECRET = "a secret of this group only";
const options = { secret: SECRET, listen: "127.0.0.1:0", logger: false } as const;
const service = await Network.create("shop", { ...options, nodeName: "ada" });
after(() => service.close());
const group = service.collections.join("shop", { expect: 1 });
const flags = group.collection(defineMap<string | number, unknown>("flags"));
await group.when.online();
const env = {
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: service.status().addresses.join(),
  MOSAIK_SECRET: SECRET,
};
const get = (...args: string[]): ReturnType<typeof runMain> => runMain(["get", ...args], env);

describe("mosaik get", () => {
  it("prints one value, and all of them", async () => {
    await flags.set("checkout", { on: true, since: 5n });
    await flags.set(7, "seven\u001b[2J");
    await flags.set("a\nkey", new Uint8Array([1, 2]));
    const one = await get("shop/flags", "checkout");
    deepEqual(one, { exitCode: 0, stdout: '{"on":true,"since":"5"}\n', stderr: "" });
    equal((await get("shop/flags", "7", "--weak")).stdout, '"seven\\u001b[2J"\n');
    // The codec of a collection may write bytes that look like another value.
    const codec = { name: "json", encode: (value: unknown) => Buffer.from(JSON.stringify(value)), decode: () => 5 };
    await group.collection(defineCell<number>("limit", { codec })).set(5);
    equal((await get("shop/limit", "--bytes")).stdout, `"${Buffer.from("5").toString("base64")}"\n`);
    const own = { ...codec, name: "own", encode: () => Uint8Array.of(0xc1) };
    await group.collection(defineCell<number>("own", { codec: own })).set(5);
    equal((await get("shop/own")).stdout, '"wQ=="\n');
    const lines = ['checkout {"on":true,"since":"5"}', '7 "seven\\u001b[2J"', 'a\\nkey "AQI="', ""];
    equal((await get("shop/flags")).stdout, lines.join("\n"));
    const { version, kind, size, items } = JSON.parse((await get("shop/flags", "--json")).stdout);
    deepEqual([version, kind, size, items[1].key, items[1].value], [1, "map", 3, 7, "seven\u001b[2J"]);
    equal(service.discovery.peers().length, 0);
  });

  it("prints each kind of collection in its own way", async () => {
    const tags = group.collection(defineSet("tags"));
    await tags.add("new");
    await group.collection(defineCell<number>("rate")).set(1.5);
    await group.collection(defineList<string>("log")).pushMany(["a", "b"]);
    await group.collection(definePriorityQueue<string, string>("jobs")).set({ key: "mail", priority: -2, value: "x" });
    const doors = group.collection(defineLocks("doors"));
    const lease = await doors.acquire("front");
    const printed: string[] = [];
    for (const args of [["tags"], ["tags", "new"], ["rate"], ["log"], ["jobs"], ["doors"], ["doors", "front"]]) {
      const [name, ...key] = args;
      printed.push((await get(`shop/${name}`, ...key)).stdout);
    }
    await lease.release();
    const held = '{"holders":["ada"],"waiting":0}';
    deepEqual(printed, ["new\n", "true\n", "1.5\n", '"a"\n"b"\n', 'mail -2 "x"\n', `front ${held}\n`, `${held}\n`]);
  });

  it("exits with 1 if not found, with 2 for an invalid name, and with 3 if no node can answer", async () => {
    const Counter = defineMachine("counter", { state: () => ({}), commands: { add: () => {} } });
    await service.groups.join("counters", { expect: 1, machine: Counter }).when.online();
    for (const [name = "", key, exitCode, problem] of [
      ["shop/flags", "nothing", 1, /key not found in `shop\/flags`/],
      ["shop/nothing", undefined, 1, /is empty or does not exist/],
      ["nothing/flags", undefined, 1, /no node that answered is a member of group `nothing`/],
      ["counters/flags", undefined, 1, /runs a custom state machine/],
      ["shop", "key", 2, /expected GROUP\/COLLECTION/],
      ["shop/", undefined, 2, /expected GROUP\/COLLECTION/],
      ["shop/log", "1", 2, /has no keys/],
      ["shop/flags", "k".repeat(1_025), 2, /`key` must be at most 1024 bytes, got 1025/],
      [`shop/${"x".repeat(257)}`, undefined, 2, /`collection` must be at most 256 bytes, got 257/],
    ] as const) {
      const ended = await get(name, ...(key === undefined ? [] : [key]));
      equal(ended.exitCode, exitCode, `${name}: ${ended.stderr}`);
      match(ended.stderr, problem);
    }
    const elsewhere = await mosaik(["get", "shop/flags", "--at", "127.0.0.1:1", "--timeout", "500ms", "--json"], env);
    equal(elsewhere.exitCode, 3);
    equal(JSON.parse(elsewhere.stdout).error.code, "unreachable");
  });

  it("needs the group's secret if the group has one", async () => {
    const own = service.collections.join("own", { expect: 1, secret: OWN_SECRET });
    await own.collection(defineMap("flags")).set("a", 1);
    const args = ["get", "own/flags", "a"];
    for (const wrong of [{}, { MOSAIK_GROUP_SECRET: `${OWN_SECRET}, or not` }]) {
      const { exitCode, stdout, stderr } = await mosaik(args, { ...env, ...wrong });
      deepEqual([exitCode, stdout], [3, ""]);
      match(stderr, /requires a group secret, which is missing or wrong: set MOSAIK_GROUP_SECRET_FILE/);
    }
    equal((await mosaik(args, { ...env, MOSAIK_GROUP_SECRET: `${OWN_SECRET}\n` })).stdout, "1\n");
  });

  it("says how many entries did not fit", async () => {
    const many = group.collection(defineMap<number, number>("many"));
    await many.setMany(Array.from({ length: 5_000 }, (_, at) => [at, at] as const));
    const { exitCode, stdout, stderr } = await get("shop/many");
    deepEqual([exitCode, stdout.split("\n").length - 1], [1, 4_096]);
    match(stderr, /^904 more entries do not fit/);
    const large = "x".repeat(900_000);
    await flags.set("large", large);
    equal((await get("shop/flags", "large")).stdout, `"${large}"\n`);
    equal((await get("shop/many", "--watch")).exitCode, 1);
    equal((await get("shop/log", "1", "--watch")).exitCode, 2);
  });
});

describe("mosaik get --watch", () => {
  it("prints each change until it is stopped", async () => {
    const states = group.collection(defineMap<string, number>("states"));
    await states.set("a", 1);
    const child = startMosaik(["get", "shop/states", "--watch"], { env });
    const lines = linesOf(child)[Symbol.asyncIterator]();
    const next = async (): Promise<unknown> => (await lines.next()).value;
    equal(await next(), "a 1");
    await states.set("b", 2);
    equal(await next(), "b 2");
    await states.delete("a");
    equal(await next(), "a deleted");
    await kill(child, "SIGTERM");
    equal(child.exitCode, 0);
  });

  it("prints the new items of a list after its group has started again", async () => {
    const Lines = defineList<string>("lines");
    const first = service.collections.join("again", { expect: 1 });
    for (const line of ["a", "b", "c", "old"]) await first.collection(Lines).push(line);
    await first.collection(Lines).splice(0, 3);
    const child = startMosaik(["get", "again/lines", "--watch"], { env });
    const lines = linesOf(child)[Symbol.asyncIterator]();
    equal((await lines.next()).value, '"old"');
    await first.close();
    const second = service.collections.join("again", { expect: 1 });
    await second.collection(Lines).push("new");
    equal((await lines.next()).value, '"new"');
    await kill(child, "SIGTERM");
    await second.close();
  });

  it("shows who holds a lock, but not how many calls wait", async () => {
    const gates = group.collection(defineLocks("gates"));
    const lease = await gates.acquire("front");
    const child = startMosaik(["get", "shop/gates", "--watch"], { env });
    const lines = linesOf(child)[Symbol.asyncIterator]();
    equal((await lines.next()).value, 'front {"holders":["ada"]}');
    await lease.release();
    equal((await lines.next()).value, "front deleted");
    await kill(child, "SIGTERM");
    equal(child.exitCode, 0);
  });
});

it("mosaik get queries the remaining members, and without a majority prints data only with --weak", async () => {
  const members = ["bob", "cyd"].map((name) =>
    forkProgram("test/features/cli/stock-process.ts", [name, env.MOSAIK_BOOTSTRAP], { MOSAIK_SECRET: SECRET }),
  );
  const [bob, cyd] = members as [ChildProcess, ChildProcess];
  try {
    const stock = service.collections.join("stock", { expect: 3 });
    await Promise.all(members.map((member) => nextMessage(member)));
    await stock.collection(defineMap("amounts")).set("tea", 5);
    await kill(bob);
    equal((await get("stock/amounts", "tea")).stdout, "5\n");
    await kill(cyd);
    const { exitCode, stderr } = await get("stock/amounts", "tea");
    equal(exitCode, 3, stderr);
    match(stderr, /no member could serve the read: ada .* Missing: .*`--weak` /s);
    equal((await get("stock/amounts", "tea", "--weak")).stdout, "5\n");
  } finally {
    await Promise.all(members.map((member) => kill(member)));
  }
});
