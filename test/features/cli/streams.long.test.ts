// `mosaik listen`, `send` and `beacon` beside a program that uses the library.
import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { defineStream, Network } from "../../../src/index.ts";
import { endOf } from "../../support/children.ts";
import { mosaik, startMosaik } from "./mosaik.ts";

const SECRET = "a secret of this test only";
const service = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false });
after(() => service.close());
const [address = ""] = service.status().addresses;
const env = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: address, MOSAIK_SECRET: SECRET };

describe("mosaik listen", () => {
  it("prints values as JSON, whatever they hold, and says who sends", async () => {
    const producer = service.streams.produce(defineStream<unknown>("prices"));
    const listening = mosaik(["listen", "prices", "--count", "3"], env);
    await producer.when.subscribed();
    await producer.sendMany([{ cents: 1n }, "\u001b[2J\u009b", new Map([["a", new Uint8Array([1, 2])]])]);
    const { exitCode, stdout, stderr } = await listening;
    equal(exitCode, 0);
    deepEqual(stdout.split("\n"), ['{"cents":"1"}', '"\\u001b[2J\\u009b"', '[["a","AQI="]]', ""]);
    equal(stderr, `from ${address}:\n`);
  });

  it("gives criteria to the producer, and sender and version to programs", async () => {
    const matches = (value: { symbol: string }, wanted: { symbol: string }): boolean => value.symbol === wanted.symbol;
    const producer = service.streams.produce(
      defineStream<{ symbol: string }, unknown, { symbol: string }>("chosen", { matches }),
    );
    const listening = mosaik(["listen", "chosen", "--where", '{"symbol":"B"}', "--count", "1", "--json"], env);
    await producer.when.subscribed();
    await producer.sendMany([{ symbol: "A" }, { symbol: "B" }]);
    const { stdout, stderr } = await listening;
    const [line = "", ...rest] = stdout.split("\n");
    deepEqual(JSON.parse(line), { version: 1, value: { symbol: "B" }, from: service.peerId, address, missed: 0 });
    deepEqual([rest, stderr], [[""], ""]);
  });

  it("ends with 0 when its reader has enough, and when it is stopped", async () => {
    const producer = service.streams.produce(defineStream<number>("endless"));
    for (const end of ["reader", "signal"]) {
      const child = startMosaik(["listen", "endless"], { env });
      await producer.when.subscribed();
      await producer.send(1);
      await once(child.stdout!, "data");
      if (end === "signal") child.kill("SIGINT");
      else child.stdout?.destroy();
      const ended = once(child, "exit");
      while (child.exitCode === null && producer.isOnline) {
        await producer.send(2);
        await new Promise(setImmediate);
      }
      deepEqual(await ended, [0, null], end);
      await producer.when.offline();
    }
  });
});

describe("mosaik send", () => {
  it("says who got it, with all consumers among them", async () => {
    const consumers = [0, 1].map(() => service.streams.consume(defineStream<unknown>("orders")));
    const { exitCode, stdout } = await mosaik(["send", "orders", '{"id":1}', "--json"], env);
    equal(exitCode, 0);
    const { version, receivers } = JSON.parse(stdout);
    deepEqual([version, receivers], [1, Array(2).fill({ peer: service.peerId, address, values: 1 })]);
    for (const consumer of consumers) deepEqual(await consumer.receive(), { id: 1 });
  });

  it("takes a value from each line of standard input", async () => {
    const consumer = service.streams.consume(defineStream<unknown>("lines"));
    const child = startMosaik(["send", "lines"], { env, stdio: "pipe" });
    child.stdin?.end('\ufeff1\r\n\n{"a":2}\n');
    const { exitCode, stdout } = await endOf(child);
    deepEqual([exitCode, stdout], [0, `sent to ${address}\n`]);
    deepEqual([await consumer.receive(), await consumer.receive()], [1, { a: 2 }]);
  });

  it("delivers the values before an invalid line, and says how many", async () => {
    const consumer = service.streams.consume(defineStream<unknown>("partial"));
    const child = startMosaik(["send", "partial"], { env, stdio: "pipe" });
    child.stdin?.end("1\n\n2\noops\n3\n");
    const { exitCode, stderr } = await endOf(child);
    equal(exitCode, 2);
    match(stderr, /line 4 is not valid JSON.*\n2 values were sent before that line/);
    deepEqual([await consumer.receive(), await consumer.receive()], [1, 2]);
  });

  it("rejects UTF-16, and stops at a line that is not UTF-8 even if its input stays open", async () => {
    const consumer = service.streams.consume(defineStream<unknown>("encoded"));
    const start = () => startMosaik(["send", "encoded"], { env, stdio: "pipe" });
    const [wide, latin] = [start(), start()];
    wide.stdin?.end(Buffer.from('\ufeff"é"\r\n', "utf16le"));
    latin.stdin?.write(Buffer.concat([Buffer.from('"é"\n'), Buffer.from('"é"\n', "latin1")]));
    const ends = await Promise.all([endOf(wide), endOf(latin)]);
    deepEqual([ends[0].exitCode, ends[1].exitCode], [2, 2]);
    match(ends[0].stderr, /line 1 is not valid UTF-8 text, and may be UTF-16/);
    match(ends[1].stderr, /line 2 is not valid UTF-8.*\n1 value was sent/);
    equal(await consumer.receive(), "é");
  });

  it("gives up after an explicit `--timeout` if a consumer stops reading", async () => {
    await using _unread = service.streams.consume(defineStream<unknown>("unread"));
    const child = startMosaik(["send", "unread", "--timeout", "1s"], { env, stdio: "pipe" });
    child.stdin?.on("error", () => {}).end(`"${"x".repeat(500_000)}"\n`.repeat(200));
    const { exitCode, stderr } = await endOf(child);
    equal(exitCode, 4);
    match(stderr, /a consumer stopped reading after at most \d+ values/);
  });

  it("exits with 4 if a consumer has not taken the last values from its connection", async () => {
    await using _unread = service.streams.consume(defineStream<unknown>("tail"), { maxQueued: 1 });
    const child = startMosaik(["send", "tail"], { env, stdio: "pipe" });
    child.stdin?.end(`"${"x".repeat(1_000)}"\n`.repeat(400));
    const { exitCode, stdout, stderr } = await endOf(child);
    deepEqual([exitCode, stdout], [4, ""]);
    match(stderr, /may miss the last values/);
  });

  it("names the `criteria` of a consumer as the reason why it gets no value", async () => {
    const Tenants = defineStream<number, number, number>("tenants", { matches: (value, wanted) => value === wanted });
    await using _filtered = service.streams.consume(Tenants, { criteria: 1 });
    const alone = await mosaik(["send", "tenants", "1"], env);
    await using plain = service.streams.consume(Tenants);
    const mixed = await mosaik(["send", "tenants", "2"], env);
    deepEqual([alone.exitCode, mixed.exitCode, await plain.receive()], [1, 0, 2]);
    for (const { stderr } of [alone, mixed]) match(stderr, /a consumer with `criteria` gets no values/);
  });

  it("exits with 1 if there is no consumer, and with 2 for invalid JSON", async () => {
    equal((await mosaik(["send", "unheard", "1", "--wait", "10ms"], env)).exitCode, 1);
    const { exitCode, stderr } = await mosaik(["send", "unheard", "hunter2"], env);
    equal(exitCode, 2);
    match(stderr, /^mosaik: the value is not valid JSON: write a string as '"text"'/);
  });
});

describe("a network that cannot be asked", () => {
  const rows: readonly (readonly [what: string, change: object, code: string, said: RegExp])[] = [
    ["another secret", { MOSAIK_SECRET: "another secret of this test" }, "refused", /secret/],
    ["another name", { MOSAIK_NETWORK: "shap" }, "refused", /a different network: check `--network`/],
  ];
  for (const [what, change, code, said] of rows) {
    it(`ends with 3 at once: ${what}`, async () => {
      const { exitCode, stdout } = await mosaik(["listen", "x", "--json", "--timeout", "1h"], { ...env, ...change });
      equal(exitCode, 3);
      const { error } = JSON.parse(stdout);
      equal(error.code, code);
      match(error.message, said);
    });
  }

  it("exits with 3 in time if no node is reachable, and with 2 if none is specified", async () => {
    const beacon = await Network.create("gone", { listen: "127.0.0.1:0", logger: false });
    const [gone = ""] = beacon.status().addresses;
    await beacon.close();
    const { exitCode, stderr } = await mosaik(["listen", "x", "--at", gone, "--timeout", "100ms"], env);
    equal(exitCode, 3);
    match(stderr, /^mosaik: no node answered at .*`--at`/);
    equal((await mosaik(["listen", "x"], { MOSAIK_NETWORK: "shop" })).exitCode, 2);
    equal((await mosaik(["listen", "x"], { MOSAIK_BOOTSTRAP: address })).exitCode, 2);
  });
});

describe("mosaik beacon", () => {
  it("warns about its settings when it starts", async () => {
    const empty = { MOSAIK_SECRET: "" };
    const child = startMosaik(["beacon", "--listen", "127.0.0.1:0"], { env: { MOSAIK_NETWORK: "open", ...empty } });
    const ended = endOf(child);
    await once(child.stdout!, "data");
    child.kill("SIGKILL");
    match((await ended).stderr, /MOSAIK_SECRET is empty/);
  });

  it("relays, unless it has `--no-relay`", async () => {
    const relays = async (...options: string[]): Promise<unknown> => {
      const child = startMosaik(["beacon", "--listen", "127.0.0.1:0", ...options], {
        env: { ...env, MOSAIK_BOOTSTRAP: "" },
      });
      const at = String(await once(child.stdout!, "data")).trim();
      const { stdout } = await mosaik(["status", "--json", "--at", at, "--timeout", "30s"], env);
      child.kill("SIGTERM");
      await once(child, "exit");
      return JSON.parse(stdout).nodes[0].isRelay;
    };
    deepEqual([await relays(), await relays("--no-relay")], [true, undefined]);
  });

  it("rejects `--punch` with `--no-relay`", async () => {
    const { exitCode, stderr } = await mosaik(["beacon", "--punch", "--no-relay"], env);
    equal(exitCode, 2);
    match(stderr, /--punch needs a beacon that relays/);
  });

  it("keeps its id in `--data-dir`, and ignores MOSAIK_DATA_DIR", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-beacon-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    /** Starts a beacon, bootstraps a node from the line that it prints, and returns the beacon's id. */
    const idOf = async (...options: string[]): Promise<string | undefined> => {
      const variables = { ...env, MOSAIK_BOOTSTRAP: "", MOSAIK_DATA_DIR: folder };
      const child = startMosaik(["beacon", "--listen", "127.0.0.1:0", ...options], { env: variables });
      const bootstrap = String(await once(child.stdout!, "data")).trim();
      const node = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", bootstrap, logger: false });
      const [beacon] = await node.discovery.when.found();
      await node.close();
      child.kill("SIGTERM");
      await once(child, "exit");
      equal(bootstrap.startsWith(`${beacon?.id}@`), options.length > 0);
      return beacon?.id;
    };
    const id = await idOf("--data-dir", folder);
    equal(await idOf("--data-dir", folder), id);
    notEqual(await idOf(), id);
  });

  it("rejects a `--data-dir` that holds groups or is a file", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-beacon-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const voter = await Network.create("shop", { dataDir: folder, logger: false });
    await voter.groups.join("orders", { expect: 1 }).when.online();
    await voter.close();
    const errorOf = async (dataDir: string): Promise<string> => {
      const child = startMosaik(["beacon", "--listen", "127.0.0.1:0", "--data-dir", dataDir], { env });
      child.stdout?.once("data", () => child.kill("SIGTERM"));
      return (await endOf(child)).stderr;
    };
    match(await errorOf(folder), /holds the groups of another node/);
    match(await errorOf(join(folder, "identity")), /^.*identity` is a directory/);
  });

  it("lets nodes find each other, and ends in order", async () => {
    const child = startMosaik(["beacon", "--json"], {
      env: { ...env, MOSAIK_BOOTSTRAP: "", MOSAIK_LISTEN: "127.0.0.1:0" },
    });
    const [line] = await once(child.stdout!.setEncoding("utf8"), "data");
    const { version, addresses } = JSON.parse(line);
    equal(version, 1);
    const nodes = await Promise.all(
      [0, 1].map(() =>
        Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", bootstrap: addresses, logger: false }),
      ),
    );
    for (const node of nodes) equal((await node.discovery.when.found({ minimumOf: 2 })).length, 2);
    child.kill("SIGTERM");
    deepEqual(await once(child, "exit"), [0, null]);
    await Promise.all(nodes.map((node) => node.close()));
  });
});
