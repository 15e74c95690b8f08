// The CLI uses the types that the service uses, or names the flag that settles them.
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { after, it } from "node:test";
import { defineLocks, defineMap, defineSet, type Key, Network } from "../../../src/index.ts";
import { type Ended, kill } from "../../support/children.ts";
import { runMain } from "./in-process.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const service = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
after(() => service.close());
const group = service.collections.join("shop", { expect: 1 });
await group.when.online();
const env = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: service.status().addresses.join() };
const run = (line: string): Promise<Ended> => (line.startsWith("lock") ? mosaik : runMain)(line.split(" "), env);

async function rejected(line: string, reason: RegExp): Promise<void> {
  const { exitCode, stderr } = await run(line);
  equal(exitCode, 2, stderr);
  match(stderr, reason);
}

it("set keeps the types of keys and values, and get shows them", async () => {
  const users = group.collection(defineMap<Key, unknown>("users"));
  equal((await run("delete shop/users 42")).exitCode, 1);
  await users.set(42, 1n);
  await rejected("set shop/users 42 2", /--typed/);
  equal((await run('set shop/users 42 {"$bigint":"9007199254740993"} --typed')).exitCode, 0);
  deepEqual([...users], [[42, 9007199254740993n]]);
  await users.set("42", -0);
  await rejected("get shop/users 42", /`--key-type string` or `--key-type number`/);
  equal((await run("get shop/users 42 --key-type number --typed")).stdout, '{"$bigint":"9007199254740993"}\n');
  equal((await run("get shop/users")).stdout, '42 "9007199254740993"\n"42" -0\n');
});

it("set and lock leave an empty collection of a different kind alone, but create an unused name", async () => {
  const banned = group.collection(defineSet("banned"));
  await rejected("set shop/banned mallory true", /as kind `set`/);
  await rejected("lock shop/banned mallory -- true", /as kind `set`/);
  await banned.add("eve");
  equal((await run("set shop/unused 42 true")).exitCode, 0);
  equal(group.collection(defineMap("unused")).get("42"), true);
  match((await run("get shop")).stdout, /^banned set 1\nunused map 1\n/);
});

it("set writes only bytes to a map with a custom codec", async () => {
  const codec = {
    name: "text",
    encode: (text: string) => Buffer.from(text),
    decode: (bytes: Uint8Array) => `${Buffer.from(bytes)}`,
  };
  const texts = group.collection(defineMap<string, string>("texts", { codec }));
  await rejected('set shop/texts a "5"', /--bytes/);
  equal((await run("set shop/texts a NQ== --bytes")).exitCode, 0);
  equal(texts.get("a"), "5");
  equal((await run("get shop/texts a")).stdout, '"NQ=="\n');
});

it("lock excludes the string, the number and the bigint, whichever side is first", async () => {
  const partitions = group.collection(defineLocks<Key>("partitions"));
  const lease = await partitions.acquire(7);
  equal((await run("lock shop/partitions 7 --wait 0s -- true")).exitCode, 75);
  await lease.release();
  const child = startMosaik("lock shop/partitions 7 --wait 30d -- sh -c".split(" ").concat("echo; sleep 100"), { env });
  try {
    await once(child.stdout!, "data");
    for (const key of ["7", 7, 7n]) equal(await partitions.tryAcquire(key), undefined);
  } finally {
    await kill(child, "SIGTERM");
  }
});
